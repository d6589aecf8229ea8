"""`alkstore worker` shuts down gracefully, and exits even if a handler leaves threads behind."""

import signal

import pytest


def test_sigterm_lets_the_running_job_finish(project):
    job_id = project.enqueue("wait_for", "go")
    worker = project.start()
    worker.wait_for("waiting")
    worker.process.terminate()
    worker.wait_for("shutting down")
    (project.directory / "go").touch()
    assert worker.status() == 0
    assert worker.output == "waiting\natexit ran\n"
    assert project.store.queue("default").get_job(job_id) is None


@pytest.mark.parametrize(("task", "drain"), [("pool", "100ms"), ("to_thread", "0")])
def test_the_process_exits_after_releasing_a_job(project, task, drain):
    job_id = project.enqueue(task)
    worker = project.start("--drain-s", drain)
    worker.wait_for("blocked")
    worker.ctrl_c()
    assert worker.status() == 0
    assert project.store.queue("default").get_job(job_id).state == "pending"


def test_a_second_signal_of_either_kind_releases_the_job_and_exits(project):
    job_id = project.enqueue("pool")
    worker = project.start("--drain-s", "1h")
    worker.wait_for("blocked")
    worker.process.terminate()
    worker.wait_for("shutting down")
    worker.ctrl_c()
    assert worker.status() == 128 + signal.SIGINT
    assert "Traceback" not in worker.log
    assert project.store.queue("default").get_job(job_id).state == "pending"


def test_a_thread_of_the_application_delays_the_exit_only_for_the_drain_period(project):
    project.write("threading.Thread(target=threading.Event().wait).start()\n")
    worker = project.start("--burst", "--drain-s", "0")
    assert worker.status() == 0
    assert worker.log.endswith("still running; exiting without them\n")


def test_a_stalled_worker_exits_with_the_reason(project):
    project.write("from alkstore.worker import time_limits; time_limits._ANY_BLOCKED_S = 0\n")
    project.enqueue("pool", serial_key="k")
    worker = project.start("--timeout-s", "10ms")
    assert worker.status() == 1
    assert worker.log.splitlines()[-1].startswith("alkstore: the handler of job 1 ")
