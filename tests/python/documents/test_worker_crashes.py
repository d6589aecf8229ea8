"""The commands of docs/operations/worker-crashes.md restart the job of a killed worker."""

import shlex
from contextlib import ExitStack

import pytest

from tests.python.documents.guides import read
from tests.python.helpers.manual import blocks
from tests.python.helpers.worker_command import Project

pytestmark = pytest.mark.slow

PAGE = read("operations/worker-crashes", "sh")
WORKER, END_CLAIMS = map(shlex.split, blocks(PAGE, "sh"))
TASK = """
@app.task(name="hold")
def hold():
    print("holding")
    time.sleep(300)
"""


@pytest.fixture
def project(tmp_path, target):
    with ExitStack() as stack:
        project = Project(tmp_path, target, stack)
        project.write(TASK)
        yield project


def kill_during_a_job(project, *options):
    job_id = project.enqueue("hold")
    worker = project.start(*options)
    worker.wait_for("holding")
    worker.kill()
    return job_id


def test_a_new_container_with_the_same_volume_restarts_the_job(project, tmp_path, monkeypatch):
    assert WORKER[:3] == ["alkstore", "worker", "shop:app"]
    options = [*WORKER[3:-1], str(tmp_path)]
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "first"))
    job_id = kill_during_a_job(project, *options)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "second"))
    replacement = project.start(*options)
    replacement.wait_for("has died; claims ended: 1")
    replacement.wait_for("holding")
    assert project.store.queue("default").get_job(job_id).attempts == 2


def test_end_claims_frees_the_job_without_crash_recovery(project, command):
    job_id = kill_during_a_job(project, "--no-recovery", "--worker-id=worker-1")
    queue = project.store.queue("default")
    assert queue.claim_one("worker-2") is None
    assert command(*END_CLAIMS[1:], "--yes")[0] == 0
    job = queue.claim_one("worker-2")
    assert (job.id, job.attempt) == (job_id, 2)
