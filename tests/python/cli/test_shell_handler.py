"""ShellHandler: the command's input and environment, and how its exit status settles the job."""

import os
import signal
from pathlib import Path

import pytest

from alkstore import JobRecord, RawJson, Store
from alkstore.cli.commands.work import ShellHandler
from tests.harness.processes import is_alive
from tests.python.helpers.commands import working
from tests.python.helpers.platforms import needs_linux
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone, record


def dead_job(store: Store, command: str, *, payload: str = "null") -> JobRecord:
    """Run a failing command as a job's only attempt, and return the dead job."""
    queue = store.queue("q", max_attempts=1)
    job_id = queue.enqueue(RawJson(payload))
    with working(store, ShellHandler(command)):
        until(lambda: record(queue, job_id).state == "dead")
    return record(queue, job_id)


def test_the_payload_comes_on_standard_input_byte_for_byte(store: Store, tmp_path: Path) -> None:
    payload = '{"b":1,  "a":[1.0,1e2], "a":"日本\\u0000"}' + " " * 200_000  # more than a pipe holds
    queue = store.queue("q")
    job_id = queue.enqueue(RawJson(payload))
    with working(store, ShellHandler(f"sleep 0.1; cat > {tmp_path}/payload")):
        until(lambda: is_gone(queue, job_id))
    assert (tmp_path / "payload").read_text() == payload


@on_sqlite
def test_environment_variables_identify_the_job(store: Store, tmp_path: Path) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    queue.claim_one("w").release()
    variables = "$ALKSTORE_QUEUE $ALKSTORE_JOB_ID $ALKSTORE_ATTEMPT $ALKSTORE_COUNTED_ATTEMPT"
    command = f'echo "{variables}" > {tmp_path}/output'
    with working(store, ShellHandler(command)):
        until(lambda: is_gone(queue, job_id))
    assert (tmp_path / "output").read_text() == f"q {job_id} 2 1\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("echo no route to host >&2; exit 3", "exit status 3: no route to host"),
        ("echo out; echo one >&2; echo two >&2; false", "exit status 1: one\ntwo"),
        ("exit 3", "exit status 3"),
        ("kill -9 $$", "killed by SIGKILL"),
        ("echo page 2 of 9 >&2; kill -9 $$", "killed by SIGKILL: page 2 of 9"),
        pytest.param("kill -35 $$", "killed by signal 35", marks=needs_linux("signal 35")),
        (r"printf 'a\200b' >&2; false", "exit status 1: a\ufffdb"),
    ],
)
@on_sqlite
def test_a_nonzero_exit_status_is_stored_as_the_error(
    store: Store, command: str, error: str
) -> None:
    job = dead_job(store, command)
    assert (job.retry_error, job.last_error, job.attempts) == (error, error, 1)


@pytest.mark.parametrize(
    ("command", "ended"),
    [
        ("echo no route to host >&2; exit 7", "exit status 7: no route to host"),
        ("kill -9 $$", "killed by SIGKILL"),
    ],
)
@on_sqlite
def test_the_log_shows_the_job_and_exit_status_of_a_failed_command(
    store: Store, caplog: pytest.LogCaptureFixture, command: str, ended: str
) -> None:
    with caplog.at_level("INFO", "alkstore"):
        job = dead_job(store, command)
    output = [record.message for record in caplog.records if "attempt" in record.message]
    assert output == [f"job {job.id} in queue 'q' failed permanently after attempt 1: {ended}"]


def test_an_error_continues_after_a_nul(store: Store) -> None:
    job = dead_job(store, "head -c 50000 /dev/zero >&2; echo disk full >&2; exit 1")
    assert job.last_error is not None
    assert job.last_error.endswith("\\0\\0disk full")


@on_sqlite
def test_a_long_error_is_truncated_at_the_start(store: Store) -> None:
    job = dead_job(store, "head -c 200000 /dev/zero | tr '\\0' x >&2; echo the end >&2; exit 1")
    assert job.last_error is not None
    assert job.last_error == "exit status 1: " + "x" * (60_000 - len("the end\n")) + "the end"


@on_sqlite
def test_standard_error_is_copied_to_the_workers(
    store: Store, capfd: pytest.CaptureFixture[str]
) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    with working(store, ShellHandler("echo a progress message >&2")):
        until(lambda: is_gone(queue, job_id))
        until(lambda: "a progress message\n" in capfd.readouterr().err)


@pytest.mark.slow
@on_sqlite
def test_a_process_left_behind_does_not_hold_up_the_job(store: Store, tmp_path: Path) -> None:
    command = f"sleep 600 & echo $! > {tmp_path}/pid; echo failed >&2; exit 1"
    try:
        assert dead_job(store, command).last_error == "exit status 1: failed"
    finally:
        os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)


@pytest.mark.slow
@on_sqlite
def test_kill_also_ends_the_commands_child_processes(store: Store, tmp_path: Path) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    pid = tmp_path / "pid"
    command = ShellHandler(f"sleep 600 & echo $! > {tmp_path}/new; mv {tmp_path}/new {pid}; wait")
    with working(store, command, drain_s=0):
        until(pid.exists)
    until(lambda: not is_alive(int(pid.read_text())))
    job = record(queue, job_id)
    assert (job.state, job.attempts, job.released, job.retry_error) == ("pending", 1, 1, None)


@pytest.mark.slow
@on_sqlite
def test_a_timeout_kills_the_command_and_its_child_processes(store: Store, tmp_path: Path) -> None:
    queue = store.queue("q", max_attempts=1)
    late, in_time = queue.enqueue_batch(["late", "in time"])
    command = f"""
        grep -q 'in time' && exit
        sleep 600 & echo $! > {tmp_path}/pid; echo page 2 of 9 >&2; wait"""
    with working(store, ShellHandler(command, timeout_s=1.5)):
        until(lambda: record(queue, late).state == "dead")
        until(lambda: is_gone(queue, in_time))
    assert record(queue, late).last_error == "took longer than 1.5 s: page 2 of 9"
    until(lambda: not is_alive(int((tmp_path / "pid").read_text())))


@on_sqlite
def test_no_command_starts_after_kill(store: Store, tmp_path: Path) -> None:
    command = ShellHandler(f"touch {tmp_path}/started")
    command.kill()
    store.queue("q").enqueue(1)
    handle = store.queue("q").claim_one("w")
    assert handle is not None
    with pytest.raises(InterruptedError):
        command(handle)
    assert not (tmp_path / "started").exists()
