"""The work command, run as a real process: running jobs, signals and shutdown."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from alkstore import Store
from tests.harness.processes import is_alive
from tests.python.helpers.commands import failure, run
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute, is_gone, record

Start = Callable[..., "subprocess.Popen[str]"]


@pytest.fixture
def start(target: str, store: Store) -> Iterator[Start]:
    """Start `alkstore work q --exec …`. Processes that outlive the test are killed."""
    processes: list[subprocess.Popen[str]] = []

    def start(command: str, *options: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(
            [sys.executable, "-m", "alkstore", "work", "q", "--exec", command, *options],
            env=os.environ | {"ALKSTORE_URL": target},
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        processes.append(process)
        return process

    yield start
    for process in processes:
        with process:  # not communicate(): a command left behind may keep the outputs open
            process.kill()


def stopped(process: subprocess.Popen[str]) -> tuple[int, str, str]:
    """Send SIGTERM, and return the exit status, standard output and standard error."""
    process.send_signal(signal.SIGTERM)
    output, error = process.communicate(timeout=60)
    return process.returncode, output, error


def test_each_job_is_given_to_the_command(store: Store, start: Start) -> None:
    queue = store.queue("q")
    job_ids = queue.enqueue_batch([{"to": n} for n in range(5)])
    process = start("cat; echo")
    until(lambda: is_gone(queue, *job_ids))
    status, output, error = stopped(process)
    assert (status, output.splitlines()) == (0, [f'{{"to": {n}}}' for n in range(5)])
    assert " processing queue 'q'\n" in error


@pytest.mark.slow
def test_the_outbox_option_processes_only_the_outbox(store: Store, start: Start) -> None:
    outbox = store.outbox("q")
    message_id = outbox.enqueue([7])
    job_id = store.queue("q").enqueue([8])
    process = start('cat; echo " $ALKSTORE_QUEUE"', "--outbox")
    until(lambda: is_gone(outbox, message_id))
    status, output, error = stopped(process)
    assert (status, output) == (0, "[7] __alkstore_outbox_q\n")
    assert " processing outbox 'q'\n" in error
    assert record(store.queue("q"), job_id).state == "pending"


@pytest.mark.slow
@on_sqlite
def test_a_failing_command_is_retried_and_its_error_is_logged(store: Store, start: Start) -> None:
    queue = store.queue("q", max_attempts=2, backoff_base_s=1)
    job_id = queue.enqueue(1)
    process = start("echo attempt $ALKSTORE_COUNTED_ATTEMPT >&2; exit 1", "--worker-id", "host-1")
    until(lambda: record(queue, job_id).state == "dead")
    job = record(queue, job_id)
    assert (job.attempts, job.last_error, job.worker_id) == (
        2,
        "exit status 1: attempt 2",
        "host-1",
    )
    status, output, error = stopped(process)
    assert (status, output) == (0, "")
    assert [re.sub(r"^\d{4}-\S+ \S+ ", "", line) for line in error.splitlines()] == [
        "worker host-1: processing queue 'q'",
        "attempt 1",
        f"job {job_id} in queue 'q', attempt 1: retry requested: exit status 1: attempt 1",
        "attempt 2",
        f"job {job_id} in queue 'q' failed permanently after attempt 2: exit status 1: attempt 2",
        "shutting down; handlers still running: 0",
    ]


@pytest.mark.slow
def test_a_command_that_times_out_is_retried(store: Store, start: Start) -> None:
    queue = store.queue("q", max_attempts=2, backoff_base_s=0)
    job_id = queue.enqueue(1)
    process = start("sleep 600", "--timeout-s", "0.5")
    until(lambda: record(queue, job_id).state == "dead")
    assert record(queue, job_id).last_error == "took longer than 0.5 s"
    status, output, error = stopped(process)
    assert (status, output) == (0, "")
    assert (
        f"job {job_id} in queue 'q', attempt 1: retry requested: took longer than 0.5 s\n" in error
    )


@pytest.mark.slow
def test_the_worker_checks_in_and_sweeps_with_sweep_s(
    store: Store, start: Start, engine: str
) -> None:
    queue = store.queue("q")
    expired = queue.enqueue(1, delay_s=600, expires_s=1)
    job_id = queue.enqueue(2)
    process = start(
        "true", "--worker-id", "host-1", "--concurrency", "3", "--sweep-s", "0.1", "--prefetch-keys"
    )
    view = {"sqlite": "alkstore_workers", "postgres": "alkstore.workers"}[engine]
    workers = f"SELECT worker_id, queue, handlers, busy FROM {view}"
    until(lambda: [tuple(row) for row in execute(store, workers)] == [("host-1", "q", 3, 0)])
    until(lambda: is_gone(queue, job_id) and record(queue, expired).last_error == "expired")
    assert stopped(process)[:2] == (0, "")
    assert execute(store, workers) == []


@pytest.mark.slow
def test_a_rejected_ack_is_logged_if_the_command_acked_its_own_job(
    store: Store, start: Start
) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    process = start(
        f"{sys.executable} -c 'import alkstore, os;"
        ' store = alkstore.open(os.environ["ALKSTORE_URL"]);'
        ' job_id = int(os.environ["ALKSTORE_JOB_ID"]);'
        ' assert store.queue("q").ack_batch([job_id]) == 1;'
        " store.close()'"
    )
    until(lambda: is_gone(queue, job_id))
    status, output, error = stopped(process)
    assert (status, output) == (0, "")
    message = f"job {job_id} in queue 'q': "
    message += "the ack was rejected because the claim expired or the job was cancelled"
    assert [line for line in error.splitlines() if " attempt" in line] == []
    assert error.count(f" {message}\n") == 1


@pytest.mark.slow
@on_sqlite
def test_a_graceful_shutdown_lets_the_command_finish(
    store: Store, start: Start, tmp_path: Path
) -> None:
    queue = store.queue("q", visibility_timeout_s=3)
    job_id = queue.enqueue(1)
    waiting = queue.enqueue(2)
    began, go_on = tmp_path / "began", tmp_path / "go-on"
    process = start(f"touch {began}; while ! test -e {go_on}; do sleep 0.05; done")
    until(began.exists)
    process.send_signal(signal.SIGTERM)
    expiry = record(queue, job_id).claim_expires_at
    # Heartbeats continue during the graceful shutdown.
    until(lambda: record(queue, job_id).claim_expires_at > expiry)
    go_on.touch()
    process.communicate(timeout=60)
    assert process.returncode == 0
    assert queue.get_job(job_id) is None
    job = record(queue, waiting)
    assert (job.state, job.attempts - job.released) == ("pending", 0)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["at the end of the drain", "at a second signal"])
@pytest.mark.sampled
def test_an_unfinished_command_is_killed_and_its_job_is_released(
    way: str, store: Store, start: Start, tmp_path: Path
) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    pid = tmp_path / "pid"
    command = f"sleep 600 & echo $! > {tmp_path}/new; mv {tmp_path}/new {pid}; wait"
    process = start(command, "--drain-s", "0.1" if way == "at the end of the drain" else "600")
    until(pid.exists)
    process.send_signal(signal.SIGTERM)
    while way == "at a second signal" and process.poll() is None:
        process.send_signal(signal.SIGTERM)
    process.communicate(timeout=60)
    assert process.returncode == (0 if way == "at the end of the drain" else 128 + signal.SIGTERM)
    until(lambda: not is_alive(int(pid.read_text())))
    job = record(queue, job_id)
    assert (job.state, job.attempts, job.released, job.retry_error) == ("pending", 1, 1, None)


@pytest.mark.slow
@on_sqlite
def test_a_job_is_released_if_the_stop_also_ends_its_command(store: Store, start: Start) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    process = start("kill $PPID $$")
    process.communicate(timeout=60)
    job = record(queue, job_id)
    assert (process.returncode, job.attempts, job.released, job.retry_error) == (0, 1, 1, None)


@pytest.mark.slow
@on_sqlite
def test_ctrl_c_starts_a_graceful_shutdown_and_does_not_reach_the_command(
    store: Store, start: Start, tmp_path: Path
) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    began, go_on = tmp_path / "began", tmp_path / "go-on"
    process = start(
        f"echo $$ > {tmp_path}/new; mv {tmp_path}/new {began};"
        f" while ! test -e {go_on}; do sleep 0.05; done"
    )
    until(began.exists)
    assert os.getsid(int(began.read_text())) != os.getsid(process.pid)
    process.send_signal(signal.SIGINT)
    go_on.touch()
    process.communicate(timeout=60)
    assert process.returncode == 0
    assert queue.get_job(job_id) is None


@pytest.mark.slow
def test_invalid_arguments_are_reported(
    capsys: pytest.CaptureFixture[str], store: Store, target: str
) -> None:
    assert run(capsys, "work", "q", "--url", target)[0] == 2
    for command in ("", " \n", "…"):
        status, output, error = run(capsys, "work", "q", "--exec", command, "--url", target)
        assert (status, output) == (2, "")
        assert "alkstore work: error: argument --exec: invalid command " in error
        assert error.endswith(": pass the shell command that handles a job, such as ./send.sh\n")
    for option, value, message in (
        ("--concurrency", "0", "concurrency must be at least 1, not 0"),
        ("--poll-s", "0", "poll_s must be more than 0 and at most 2000000 seconds, not 0"),
        ("--drain-s", "-1", "drain_s must be from 0 to 2000000 seconds, not -1"),
        ("--timeout-s", "0", "timeout_s must be more than 0 and at most 2000000 seconds, not 0"),
        ("--sweep-s", "0", "sweep_s must be more than 0 and at most 2000000 seconds, not 0"),
    ):
        error = failure(capsys, "work", "q", "--exec", "true", option, value, "--url", target)
        assert error == f"alkstore: invalid_option: {message}\n"
    error = failure(capsys, "work", "__alkstore_x", "--exec", "true", "--url", target)
    assert error.startswith("alkstore: invalid_name: ")


@pytest.mark.slow
def test_the_limit_of_the_queue_caps_the_commands(
    store: Store, start: Start, tmp_path: Path
) -> None:
    queue = store.queue("q")
    queue.set_limit(concurrency=1)
    job_ids = queue.enqueue_batch(range(12))
    # mkdir fails if another command is between its own mkdir and rmdir.
    process = start(f"mkdir '{tmp_path}/slot' && cat && rmdir '{tmp_path}/slot'", "--concurrency=4")
    until(lambda: is_gone(queue, *job_ids))
    status, output, error = stopped(process)
    assert (status, output) == (0, "".join(map(str, range(12))))
    assert "exit status" not in error
