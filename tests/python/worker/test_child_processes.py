"""Worker(processes=N), with the worker in the test's own process."""

import asyncio
import logging
import os
import signal
import sys
import time
from types import ModuleType

import pytest

import alkstore
from alkstore import AlkstoreError, InvalidOption, Worker
from alkstore.worker.executors import base
from alkstore.worker.executors.processes import executor as executor_module
from alkstore.worker.executors.processes import unix
from alkstore.worker.executors.processes.executor import ProcessExecutor
from alkstore.worker.in_flight import InFlight
from tests.python.helpers import process_handlers as handlers
from tests.python.helpers.process_handlers import HANDLERS, is_alive, note, notes
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    is_gone,
    keep_prefetched_jobs,
    record,
    running,
    settled,
    until_heartbeat,
    warnings,
)

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv(handlers.FOLDER_VARIABLE, str(tmp_path))
    monkeypatch.setitem(sys.modules, "__main__", ModuleType("__main__"))  # do not import pytest
    monkeypatch.setattr(executor_module, "EXIT_TIMEOUT_S", 60)  # for a busy machine
    return tmp_path


@pytest.fixture
def queue(store):
    return store.queue("q", backoff_base_s=3600)


@pytest.fixture
def executors(monkeypatch):
    """The executors that workers create."""
    created, init = [], ProcessExecutor.__init__

    def record_executor(executor, *arguments):
        init(executor, *arguments)
        created.append(executor)

    monkeypatch.setattr(ProcessExecutor, "__init__", record_executor)
    monkeypatch.setattr(executor_module, "_PROBE_INTERVAL_S", 0.01)
    return created


def add(queue, do, *, payload=None, **options):
    return queue.enqueue({"do": do, **(payload or {})}, **options)


def burst(store, processes=1, **options):
    Worker(store, HANDLERS, processes=processes, burst=True, **options).run()


def cost_no_attempt(job):
    return (job.state, job.attempts - job.released, job.retry_error) == ("pending", 0, None)


@on_sqlite
def test_children_run_jobs_in_parallel_and_exit_cleanly(store, queue):
    ids = [add(queue, "wait") for _ in range(6)]
    with running(store, HANDLERS, processes=2, initializer=handlers.note_exit):
        until(lambda: len(notes("pids")) == 2)
        note("go")
        until(lambda: is_gone(queue, *ids))
    assert len(notes("pids")) == 6
    assert sorted(notes("exits")) == sorted(set(notes("pids")))
    assert len(notes("exits")) == 2
    assert not any(map(is_alive, notes("pids")))


@on_sqlite
def test_exceptions_become_outcomes_and_do_not_end_the_child(store, queue, caplog):
    names = ("succeed", "raise_error", "retry", "fail", "exit", "unknown", "succeed")
    _, error, retry, fail, exit, unknown, _ = [add(queue, name) for name in names]
    burst(store, tracebacks=True)
    summary, traceback = record(queue, error).retry_error.split("\n", 1)
    assert summary == "ValueError: no such template"
    assert "in raise_error" in traceback
    delayed = record(queue, retry)
    assert delayed.retry_error == "later"
    assert (delayed.run_at - delayed.created_at).total_seconds() >= 3600
    assert record(queue, fail).last_error == "never"
    assert record(queue, exit).retry_error.startswith("SystemExit: 2\n")
    assert record(queue, unknown).retry_error.startswith("KeyError: 'unknown'\n")
    first, last = notes("pids")
    assert first == last
    assert caplog.text.count("in raise_error") == 1


@on_sqlite
def test_each_job_has_a_fresh_context_and_async_jobs_share_a_loop(store, queue):
    for name in ("switch_tenant", "switch_tenant_async") * 2:
        add(queue, name)
    burst(store, initializer=handlers.set_tenant)
    assert notes("tenants") == ["initial"] * 4
    assert notes("loops") == [1, 1]


@on_sqlite
def test_a_job_cannot_break_the_event_loop_of_later_jobs(store, queue):
    exits = add(queue, "exit_in_subtask")
    names = ("close_current_loop", "run_own_loop", "close_current_loop", "stop_loop")
    ids = [add(queue, each) for name in names for each in (name, "switch_tenant_async")]
    ids += [add(queue, "close_shared_loop"), add(queue, "switch_tenant_async")]
    burst(store)
    assert record(queue, exits).retry_error == "SystemExit: 2"
    assert is_gone(queue, *ids)
    assert notes("loops") == [1] * 5


@on_sqlite
def test_each_child_runs_its_jobs_inside_the_lifespan(store, queue, caplog):
    for _ in range(3):
        add(queue, "switch_tenant_async")
    options = {"initializer": handlers.set_tenant, "lifespan": handlers.async_lifespan}
    burst(store, max_jobs_per_process=2, **options)
    a, b = dict.fromkeys(pid for _, pid, _ in notes("events"))
    assert notes("events") == [
        ["entered", a, "initial"],
        ["left", a, 2],
        ["entered", b, "initial"],
        ["left", b, 1],
    ]
    assert notes("loops") == [1, 1, 1]
    assert warnings(caplog) == []


@on_sqlite
def test_a_lifespan_that_fails_to_start_ends_the_worker(store, queue):
    job_id = add(queue, "succeed")
    with pytest.raises(AlkstoreError, match="could not start: RuntimeError: no license"):
        burst(store, lifespan=handlers.fail_to_start)
    assert record(queue, job_id).attempts == 0


@on_sqlite
def test_an_error_on_leaving_the_lifespan_is_logged(store, queue, caplog):
    add(queue, "switch_tenant")
    burst(store, lifespan=handlers.fail_to_leave)
    assert notes("tenants") == ["lifespan"]
    assert "RuntimeError: cannot flush" in caplog.text


@on_sqlite
def test_a_timeout_cancels_an_async_handler_and_then_ends_its_child(store, queue):
    hung = add(queue, "hang_async", payload={"timeout_s": 0.1}, serial_key="k", max_attempts=1)
    add(queue, "find_survivors", serial_key="k")
    burst(store, processes=2, tracebacks=True, cleanup_s=60, initializer=handlers.note_exit)
    summary, traceback = record(queue, hung).retry_error.split("\n", 1)
    assert summary == "TimeoutError: the handler took longer than 0.1 s"
    assert "in hang_async" in traceback
    assert notes("cleanups") == ["the handler took longer than 0.1 s"]
    assert notes("survivors") == [[]]
    assert notes("trees")[0][0] in notes("exits")


@on_sqlite
def test_a_timeout_reports_where_a_killed_handler_was(store, queue, caplog, monkeypatch):
    monkeypatch.setattr("alkstore.worker.executors.processes.process._DUMP_TIMEOUT_S", 60)
    ids = {name: add(queue, name) for name in ("hang", "block_loop", "ignore_cancellation")}
    burst(
        store,
        processes=3,
        cleanup_s=4,
        timeout_s=4,
        tracebacks=True,
        initializer=handlers.import_asyncio,
    )
    for name, job_id in ids.items():
        error = record(queue, job_id).retry_error
        assert error.startswith("TimeoutError: the handler took longer than 4 s\n")
        frame = f" in async {name}()" if name == "ignore_cancellation" else f" in {name}\n"
        assert frame in error
        assert frame in caplog.text


def until_able_again(executor):
    """Wait until the executor has found once more that its only child is not stuck."""
    now = time.monotonic()
    until(lambda: executor._slots[0].able_at > now)


@on_sqlite
@pytest.mark.parametrize("handler", ["succeed", "wait"])
@pytest.mark.parametrize("source", ["proc", "ps"])
def test_a_stopped_child_is_stuck_but_an_idle_or_busy_one_is_not(
    store, queue, executors, monkeypatch, handler, source
):
    if source == "ps":
        if not os.path.exists(unix._PS):
            pytest.skip("ps is not installed")
        monkeypatch.setattr(unix, "_STAT", "/missing/{}")
    add(queue, handler)
    with running(store, HANDLERS, processes=1, drain_s=0):
        [pid], [executor] = until(lambda: notes("pids")), executors
        until_able_again(executor)
        assert not executor.is_stuck()
        monkeypatch.setattr(base, "STUCK_S", 0.5)
        os.kill(pid, signal.SIGSTOP)
        until(executor.is_stuck)
        os.kill(pid, signal.SIGCONT)
        until(lambda: not executor.is_stuck())


@on_sqlite
def test_a_child_that_hangs_while_starting_is_stuck(store, queue, executors, monkeypatch):
    monkeypatch.setattr(base, "STUCK_S", 0.5)
    add(queue, "succeed")
    options = {"max_jobs_per_process": 1, "initializer": handlers.restart_when_told}
    with running(store, HANDLERS, processes=1, **options):
        until(lambda: notes("restarts") and executors[0].is_stuck())


@on_sqlite
def test_a_child_that_waits_for_the_database_is_not_stuck(store, queue, executors, caplog):
    add(queue, "succeed")
    options = {"max_jobs_per_process": 1, "initializer": handlers.meet_an_outage_at_restart}
    with running(store, HANDLERS, processes=1, **options):
        until(lambda: warnings(caplog))
        until_able_again(executors[0])


def test_handlers_ack_in_their_own_transactions(target, store, queue, caplog):
    names = ("ack_in_transaction", "ack_in_async_transaction")
    ids = [add(queue, name, payload={"target": target}) for name in names]

    async def work():
        async with alkstore.open_async(target) as async_store:
            await Worker(async_store, HANDLERS, processes=1, burst=True).run()

    asyncio.run(work())
    assert notes("acks") == [True, True]
    assert is_gone(queue, *ids)
    assert len(store.queue("results").claim_batch("test", 5)) == 2
    assert warnings(caplog) == []


@on_sqlite
def test_a_timeout_kills_all_descendants_before_the_next_job_of_the_key(store, queue):
    hung = add(queue, "hang", payload={"timeout_s": 4}, serial_key="k", max_attempts=1)
    add(queue, "find_survivors", serial_key="k")
    burst(store, processes=2)
    assert record(queue, hung).retry_error == "TimeoutError: the handler took longer than 4 s"
    assert len(notes("trees")) == 1
    assert notes("survivors") == [[]]


@on_sqlite
def test_the_start_of_a_child_does_not_count_toward_the_time_limit(store, queue):
    ids = [add(queue, "succeed") for _ in range(2)]
    burst(store, timeout_s=1, max_jobs_per_process=1, initializer=handlers.start_slowly)
    assert is_gone(queue, *ids)


@on_sqlite
def test_a_crash_uses_an_attempt_of_only_the_crashed_job(store, queue, caplog):
    errors = {
        signal.SIGKILL: "was killed by SIGKILL, possibly because the system ran out of memory",
        signal.SIGUSR1: "was killed by SIGUSR1",
        0: "exited with status 3",
    }
    bystander = add(queue, "wait")
    crashes = {add(queue, "crash", payload={"signal": n}): error for n, error in errors.items()}
    with running(store, HANDLERS, processes=2):
        for job_id, error in crashes.items():
            until(lambda job_id=job_id: record(queue, job_id).retry_error)
            job = record(queue, job_id)
            assert job.retry_error == f"the handler's process {error}"
            assert job.attempts - job.released == 1
            assert f"job {job_id} in queue 'q', attempt 1: {job.retry_error}" in warnings(caplog)
        assert not any(is_alive(pid) for tree in notes("trees") for pid in tree)
        note("go")
        until(lambda: is_gone(queue, bystander))
    assert len(notes("pids")) == 1


@on_sqlite
def test_a_child_that_dies_while_idle_costs_no_attempt(store, queue, caplog):
    first = add(queue, "succeed")
    with running(store, HANDLERS, processes=1):
        until(lambda: is_gone(queue, first))
        [pid] = notes("pids")
        os.kill(pid, signal.SIGSTOP)  # so that the next job is sent to it, but never read
        second = add(queue, "succeed", max_attempts=1)
        until(lambda: record(queue, second).state == "processing")
        os.kill(pid, signal.SIGKILL)
        until(lambda: is_gone(queue, second))
    [warning] = warnings(caplog)
    assert warning.startswith("an idle child process was killed by SIGKILL")


@on_sqlite
def test_killing_the_watchdog_kills_its_child(store, queue):
    job_id = add(queue, "wait")
    with running(store, HANDLERS, processes=1):
        [pid] = until(lambda: notes("pids"))
        os.kill(os.getpgid(pid), signal.SIGKILL)
        until(settled(queue, job_id))
        until(lambda: not is_alive(pid))
    assert "SIGKILL" in record(queue, job_id).retry_error


@on_sqlite
def test_a_handler_that_holds_the_gil_keeps_its_claim(store, folder):
    queue = store.queue("q", visibility_timeout_s=6)
    os.mkfifo(folder / "pipe")
    job_id = add(queue, "hold_gil")
    with running(store, HANDLERS, processes=1):
        until(lambda: notes("pids"))
        until_heartbeat(queue, job_id)
        (folder / "pipe").write_text("")
        until(lambda: is_gone(queue, job_id))
    assert len(notes("pids")) == 1


@on_sqlite
def test_cancelling_kills_a_job_but_its_own_ack_does_not(store, caplog):
    queue = store.queue("q", visibility_timeout_s=6)
    add(queue, "ack_and_continue")
    with running(store, HANDLERS, processes=2, stop_cancelled=True):
        until(lambda: notes("acks"))
        cancelled = add(queue, "hang")
        [tree] = until(lambda: notes("trees"))
        until_heartbeat(queue, cancelled)  # by now the other job's heartbeat has been rejected
        queue.cancel(cancelled)
        until(lambda: not any(map(is_alive, tree)))
        note("go")
        until(lambda: notes("continued"))
    assert warnings(caplog) == []


@on_sqlite
def test_the_end_of_the_drain_kills_the_handler_and_releases_its_job(store, queue):
    job_id = add(queue, "hang")
    with running(store, HANDLERS, processes=1, drain_s=0):
        [tree] = until(lambda: notes("trees"))
    assert not any(map(is_alive, tree))
    assert cost_no_attempt(record(queue, job_id))


@on_sqlite
def test_children_are_recycled(store, queue, caplog):
    for _ in range(5):
        add(queue, "succeed")
    burst(store, max_jobs_per_process=2, initializer=handlers.note_exit)
    a, b, c = notes("exits")
    assert notes("pids") == [a, a, b, b, c]
    assert warnings(caplog) == []


@on_sqlite
def test_a_child_that_does_not_exit_is_killed(store, queue, caplog, monkeypatch):
    monkeypatch.setattr(executor_module, "EXIT_TIMEOUT_S", 0.1)
    add(queue, "leave_thread")
    burst(store)
    assert not is_alive(*notes("pids"))
    assert warnings(caplog) == ["a child process did not exit in 0.1 s; killing it"]


@on_sqlite
def test_handlers_can_start_and_terminate_processes(store, queue):
    ids = [add(queue, "use_multiprocessing"), add(queue, "fork_and_return"), add(queue, "succeed")]
    burst(store)
    assert notes("results") == [[3, -signal.SIGTERM, -signal.SIGTERM]]
    assert notes("statuses") == [0]
    assert is_gone(queue, *ids)


@on_sqlite
def test_a_large_payload_for_a_stuck_child_does_not_block_the_others(store, queue):
    ids = [add(queue, "wait") for _ in range(2)]
    with running(store, HANDLERS, processes=2):
        until(lambda: len(notes("pids")) == 2)
        note("go")
        until(lambda: is_gone(queue, *ids))
        stuck = notes("pids")[0]
        os.kill(stuck, signal.SIGSTOP)
        for _ in range(4):
            add(queue, "measure", payload={"data": "x" * 2_000_000})
        until(lambda: len(notes("sizes")) >= 3)
        os.kill(stuck, signal.SIGCONT)
        until(lambda: notes("sizes") == [2_000_000] * 4)


@on_sqlite
def test_log_records_reach_the_handlers_of_the_worker(store, queue, caplog):
    caplog.set_level(logging.INFO, "shop")
    add(queue, "log")
    add(queue, "raise_error")
    burst(store, initializer=handlers.configure_logging)
    assert "ValueError: no such template" in caplog.text
    [logged] = [each for each in caplog.records if each.name == "shop"]
    assert (logged.getMessage(), logged.funcName, logged.user) == ("sent to 7", "log", 7)
    assert "lock" in logged.lock


@on_sqlite
@pytest.mark.parametrize(
    ("initializer", "error", "starts"),
    [
        (handlers.fail_to_start, "could not start: RuntimeError: no license\nTraceback", 1),
        (handlers.crash_at_start, "3 died in a row, and the last one exited with status 3", 3),
    ],
)
def test_a_child_that_cannot_start_ends_the_worker(store, queue, initializer, error, starts):
    job_id = add(queue, "succeed")
    with pytest.raises(AlkstoreError, match=error):
        Worker(store, HANDLERS, processes=1, initializer=initializer).run()
    assert len(notes("starts")) == starts
    assert record(queue, job_id).attempts == 0


@on_sqlite
def test_a_replacement_that_cannot_start_ends_the_worker(store, queue):
    first, second = add(queue, "succeed"), add(queue, "succeed")
    options = {"max_jobs_per_process": 1, "initializer": handlers.fail_to_restart}
    with pytest.raises(AlkstoreError, match="no license"):
        Worker(store, HANDLERS, processes=1, **options).run()
    assert is_gone(queue, first)
    assert cost_no_attempt(record(queue, second))
    assert len(notes("starts")) == 1


def test_no_job_is_claimed_for_a_child_that_is_starting(store, queue, monkeypatch):
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)
    first, *others = [add(queue, "succeed") for _ in range(4)]
    options = {"max_jobs_per_process": 1, "initializer": handlers.restart_when_told}
    with running(store, HANDLERS, processes=1, **options):
        until(lambda: is_gone(queue, first) and notes("restarts"))
        assert [record(queue, job_id).attempts for job_id in others] == [0, 0, 0]
        note("go")
        until(lambda: is_gone(queue, *others))


@on_sqlite
def test_prefetched_jobs_are_released_while_a_crashed_child_is_replaced(store, queue, monkeypatch):
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)
    keep_prefetched_jobs(monkeypatch)
    add(queue, "succeed")
    add(queue, "crash", payload={"signal": signal.SIGKILL})
    behind = add(queue, "succeed")
    with running(store, HANDLERS, processes=1, initializer=handlers.restart_when_told):
        until(lambda: record(queue, behind).released)
        assert cost_no_attempt(record(queue, behind))
        note("go")
        until(lambda: is_gone(queue, behind))


@on_sqlite
def test_a_child_that_hangs_while_starting_is_replaced(store, queue, caplog):
    job_id = add(queue, "succeed")
    burst(store, initializer=handlers.hang_at_first_start, start_timeout_s=0.5)
    assert is_gone(queue, job_id)
    assert not is_alive(notes("starts")[0])
    # On a busy machine a healthy child can miss the limit too, until that has doubled enough.
    assert warnings(caplog) == [
        f"a child process did not start in {0.5 * 2**n:g} s; replacing it"
        for n in range(max(1, len(warnings(caplog))))
    ]


@on_sqlite
def test_the_first_child_is_started_again_after_a_transient_error(store, queue, caplog):
    job_id = add(queue, "succeed")
    burst(store, initializer=handlers.meet_an_outage_once)
    assert is_gone(queue, job_id)
    [warning] = warnings(caplog)
    assert warning.endswith("too many connections; trying again")


@on_sqlite
def test_unpicklable_callables_and_in_memory_stores_are_rejected(store):
    with pytest.raises(InvalidOption, match=r"the handler of queue 'q' cannot be sent .* pickled"):
        Worker(store, {"q": lambda job: None}, processes=1).run()
    with pytest.raises(InvalidOption, match="the initializer cannot be sent"):
        Worker(store, HANDLERS, processes=1, initializer=lambda: None).run()
    with pytest.raises(InvalidOption, match="the lifespan cannot be sent"):
        Worker(store, HANDLERS, processes=1, lifespan=lambda: None).run()
    with alkstore.open(":memory:") as memory, pytest.raises(InvalidOption, match=":memory:"):
        Worker(memory, HANDLERS, processes=1).run()


@on_sqlite
def test_invalid_settings_are_refused(store):
    for options, error in [
        ({"processes": 0}, "processes must be"),
        ({"processes": 2, "max_jobs_per_process": 0}, "max_jobs_per_process must be"),
        ({"processes": 2, "concurrency": 1}, "concurrency=1 conflicts with processes=2"),
        ({"max_jobs_per_process": 5}, "max_jobs_per_process applies only to child processes"),
        ({"max_memory_mb": 500}, "max_memory_mb applies only to child processes"),
        ({"cleanup_s": 0}, "cleanup_s applies only to child processes"),
        ({"processes": 2, "max_memory_mb": 0}, "max_memory_mb must be"),
        ({"processes": 2, "cleanup_s": -1}, "cleanup_s must be"),
        ({"initializer": print}, "initializer applies only to child processes"),
    ]:
        with pytest.raises(InvalidOption, match=error):
            Worker(store, HANDLERS, **options)
    for initializer in ("setup", asyncio.sleep):
        with pytest.raises(TypeError, match="initializer must be a plain function"):
            Worker(store, HANDLERS, processes=1, initializer=initializer)
    assert Worker(store, HANDLERS, processes=2, concurrency=2).concurrency == 2
