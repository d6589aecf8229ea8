"""A child process is replaced when its tasks have leaked its file descriptors."""

import pytest

from tests.python.helpers.workers import is_gone

pytestmark = pytest.mark.slow

LEAKING = """
import resource
resource.setrlimit(resource.RLIMIT_NOFILE, (128, 128))

@app.task(name="leak")
def leak(count: int):
    with open(os.devnull):  # leaves a low number free
        for _ in range(count):
            os.open(os.devnull, os.O_RDONLY)

@app.task(name="async_leak")
async def async_leak(count: int):
    leak(count)

@app.task(name="exhaust")
def exhaust():
    try:
        while True:
            os.open(os.devnull, os.O_RDONLY)
    except OSError:
        pass

@app.task(name="borrow")
def borrow(count: int):
    try:
        [open(os.devnull) for _ in range(count)]
    except OSError:
        pass
    else:
        return
    raise ValueError("cannot connect")
"""
REPLACED = "a child process has too many open files; replacing it"


def log_of_burst(project, *options):
    project.write(LEAKING)
    worker = project.start("--burst", "--processes=1", *options)
    assert worker.status() == 0
    return worker.log


@pytest.mark.parametrize("task", ["leak", "async_leak"])
def test_a_leaking_child_is_replaced_before_a_job_fails(project, task):
    for _ in range(30):
        project.enqueue(task, 5, max_attempts=1)
    log = log_of_burst(project)
    assert (log.count(") succeeded"), log.count(REPLACED)) == (30, 1)
    assert "an idle child" not in log


def test_a_job_that_takes_the_last_descriptor_succeeds(project):
    ids = [project.enqueue("exhaust", max_attempts=1), project.enqueue("leak", 1, max_attempts=1)]
    assert log_of_burst(project, "--max-memory-mb=9999").count(REPLACED) == 1
    assert is_gone(project.store.queue("default"), *ids)


def test_a_failure_replaces_only_a_child_with_many_open_files(project):
    for call in (["fail"], ["leak", 70], ["borrow", 70], ["borrow", 70]):
        project.enqueue(*call, max_attempts=1)
    log = log_of_burst(project)
    assert (log.count(") succeeded"), log.count(REPLACED)) == (2, 1)
