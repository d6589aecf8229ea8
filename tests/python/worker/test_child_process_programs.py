"""Worker(processes=N) as a program of its own: signals, imports and logging."""

import os
import signal
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

import alkstore
from tests.python.helpers.platforms import needs_linux
from tests.python.helpers.process_handlers import FOLDER_VARIABLE, is_alive, note, notes
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone, record

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]

WORKER = """
import alkstore
from tests.python.helpers.process_handlers import HANDLERS

if __name__ == "__main__":
    with alkstore.open("app.db") as store:
        stop = alkstore.StopToken.on_signals()
        alkstore.Worker(store, HANDLERS, stop=stop, {options}).run()
"""

REPORTING = """
import logging
import sentry_sdk
from sentry_sdk.integrations.logging import LoggingIntegration
import alkstore
from tests.python.helpers.process_handlers import note

def report(event, hint):
    note("events", [each["value"] for each in event["exception"]["values"]])

sentry_sdk.init(
    before_send=report,
    transport=type("Discard", (sentry_sdk.Transport,), {"capture_envelope": lambda *_: None}),
    default_integrations=False,
    integrations=[LoggingIntegration(event_level=logging.WARNING)],
)
logging.getLogger().addHandler(logging.FileHandler("at_import.log"))

def handle(job):
    print("printed")
    logging.info("logged %d", job.id)
    raise ValueError("no such template")

if __name__ == "__main__":
    logging.getLogger().addHandler(logging.FileHandler("under_guard.log"))
    logging.getLogger().setLevel(logging.INFO)
    with alkstore.open("app.db") as store:
        alkstore.Worker(store, {"q": handle}, processes=1, burst=True).run()
"""


@pytest.fixture
def queue(tmp_path, monkeypatch):
    monkeypatch.setenv(FOLDER_VARIABLE, str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(ROOT), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    with alkstore.open("app.db") as store:
        yield store.queue("q", backoff_base_s=3600)


@contextmanager
def program(source):
    Path("program.py").write_text(source)
    with (
        open("output", "w") as output,
        subprocess.Popen(
            [sys.executable, "program.py"], stdout=output, stderr=output, start_new_session=True
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def output():
    return Path("output").read_text()


def test_no_child_process_survives_when_the_worker_is_killed(queue):
    queue.enqueue({"do": "hang"})
    with program(WORKER.format(options="processes=1")) as worker:
        [tree] = until(lambda: notes("trees"))
        watchdog = os.getpgid(tree[0])
        os.killpg(worker.pid, signal.SIGKILL)
        until(lambda: not any(map(is_alive, [watchdog, *tree])))


@needs_linux("PR_SET_PDEATHSIG")
def test_a_child_ends_if_its_watchdog_cannot_act_after_the_worker_is_killed(queue):
    queue.enqueue({"do": "wait"})
    with program(WORKER.format(options="processes=1")) as worker:
        [pid] = until(lambda: notes("pids"))
        worker.send_signal(signal.SIGSTOP)
        os.kill(os.getpgid(pid), signal.SIGKILL)
        worker.kill()
        until(lambda: not is_alive(pid))


def test_the_worker_exits_after_the_drain_although_a_handler_waits_for_threads(queue):
    job_id = queue.enqueue({"do": "use_thread_pool"})
    with program(WORKER.format(options="processes=1, drain_s=0.1")) as worker:
        [pid] = until(lambda: notes("pids"))
        worker.terminate()
        assert worker.wait(60) == 0
    assert not is_alive(pid)
    assert queue.claim_one("another").id == job_id


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_to_every_process_costs_no_attempt(queue, number):
    waiting, with_program = queue.enqueue({"do": "wait"}), queue.enqueue({"do": "run_program"})
    with program(WORKER.format(options="processes=2, drain_s=None")) as worker:
        [child], [subprocess_id] = until(lambda: notes("pids")), until(lambda: notes("programs"))
        for pid in (worker.pid, child, subprocess_id):
            os.killpg(os.getpgid(pid), number)
        until(lambda: record(queue, with_program).state == "pending")
        note("go")
        assert worker.wait(60) == 0
    assert is_gone(queue, waiting)
    assert len(notes("pids")) == 1
    assert queue.claim_one("another").counted_attempt == 1


def test_a_missing_main_guard_is_reported(queue):
    job_id = queue.enqueue({"do": "succeed"})
    unguarded = WORKER.format(options="processes=1").replace('__name__ == "__main__"', "True")
    with program(unguarded) as worker:
        assert worker.wait(60) == 1
    assert output().endswith('starts the worker under `if __name__ == "__main__":`\n')
    assert output().count("Traceback") == 1
    assert record(queue, job_id).attempts == 0


def test_an_import_that_fails_in_the_child_is_reported(queue):
    with program(WORKER.format(options="processes=1") + "else:\n    import absent") as worker:
        assert worker.wait(60) == 1
    assert "could not start: ModuleNotFoundError: No module named 'absent'" in output()


def test_each_log_destination_and_sentry_get_each_record_once(queue):
    queue.enqueue({})
    with program(REPORTING) as worker:
        assert worker.wait(60) == 0
    assert output() == "printed\n"
    for name in ("at_import.log", "under_guard.log"):
        lines = Path(name).read_text().splitlines()
        assert lines.count("logged 1") == lines.count("ValueError: no such template") == 1
    assert notes("events") == [["no such template"]]


def test_a_failure_is_printed_once_if_logging_is_not_configured(queue):
    queue.enqueue({"do": "raise_error"})
    with program(WORKER.format(options="processes=1, burst=True")) as worker:
        assert worker.wait(60) == 0
    assert output().splitlines().count("ValueError: no such template") == 1
