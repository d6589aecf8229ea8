"""Output that cannot be written fails neither a job nor a worker command."""

import os
import subprocess
import sys
from contextlib import ExitStack, contextmanager

import pytest

from alkstore import Worker
from tests.python.helpers.platforms import needs_linux
from tests.python.helpers.waiting import until

PRINTING = """
import sys
from sys import stdout as imported_early

@task
def send():
    for stream in (sys.stdout, sys.stderr, imported_early):
        print("sent \\u2713", file=stream)
        stream.buffer.write(b"." * 100_000)

@task
async def async_send():
    print("sent \\u2713")
"""
APP = "from alkstore.tasks import App\napp = App()\ntask = app.task\n"
DJANGO = "from django.tasks import task\n"
SETTINGS = """
import os
INSTALLED_APPS = ["alkstore.django", "blog"]
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
NAME = os.environ["ALKSTORE_URL"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": NAME}}
"""
ASCII = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0", "PYTHONUNBUFFERED": ""}
WORKER = ["-m", "alkstore", "worker", "blog.tasks:app"]
MANAGE = ["-m", "django", "alkstore_worker", "--settings=blog.settings"]
WORK = ["-m", "alkstore", "work", "default", "--exec"]
COMMANDS = {
    "unbuffered": ["-u", *WORKER],
    "reload and processes": [*WORKER, "--reload", "--processes=1"],
    "django": MANAGE,
    "django processes": [*MANAGE, "--processes=1"],
    "work": [*WORK, "seq 30000 >&2"],
}


@contextmanager
def broken(fault):
    reader, writer = os.openpty() if fault == "closed terminal" else os.pipe()
    with ExitStack() as stack:
        stack.callback(os.close, writer)
        if fault == "full non-blocking pipe":
            os.set_blocking(writer, False)
            stack.callback(os.close, reader)
        else:
            os.close(reader)
        yield stack.enter_context(open("/dev/full", "wb")) if fault == "full disk" else writer


@contextmanager
def running(project, command, **outputs):
    environment = os.environ | ASCII | {"ALKSTORE_URL": project.target}
    command = [sys.executable, *command]
    with subprocess.Popen(command, cwd=project.directory, env=environment, **outputs) as process:
        try:
            yield process
            process.terminate()
            assert process.wait(60) == 0
        finally:
            process.kill()


def check_jobs_succeed(project, command, output):
    (blog := project.directory / "blog").mkdir()
    (blog / "settings.py").write_text(SETTINGS)
    (blog / "tasks.py").write_text((DJANGO if "django" in command else APP) + PRINTING)
    ids = [project.enqueue(f"blog.tasks.{name}", max_attempts=1) for name in ("send", "async_send")]
    queue = project.store.queue("default")

    def errors():
        return [job.last_error for job in map(queue.get_job, ids) if job]

    with running(project, command, stdout=output, stderr=output) as process:
        until(lambda: all(errors()) or process.poll() is not None)
        assert errors() == []


def test_print_to_a_closed_pipe_fails_no_job(project):
    with broken("closed pipe") as output:
        check_jobs_succeed(project, WORKER, output)


@pytest.mark.slow
@pytest.mark.sampled
@pytest.mark.parametrize("command", list(COMMANDS))
@pytest.mark.parametrize(
    "fault",
    [
        "closed pipe",
        "full non-blocking pipe",
        pytest.param("closed terminal", marks=needs_linux("a terminal that hangs up")),
        pytest.param("full disk", marks=needs_linux("/dev/full")),
    ],
)
def test_every_command_drops_what_it_cannot_write(project, command, fault):
    with broken(fault) as output:
        check_jobs_succeed(project, COMMANDS[command], output)


@pytest.mark.slow
@pytest.mark.parametrize("command", [[*WORKER, "--processes=1"], MANAGE], ids=["child", "django"])
def test_a_character_that_the_locale_lacks_is_escaped(project, command):
    with (log := project.directory / "log").open("ab") as output:
        check_jobs_succeed(project, command, output)
    assert log.read_text().count("sent \\u2713\n") == 4


@pytest.mark.slow
def test_an_application_may_replace_the_streams(project):
    project.write("import io, sys; sys.stdout = io.TextIOWrapper(sys.stdout.detach(), 'ascii')")
    project.enqueue("greet", "Zoë", queue="emails")
    worker = project.start("--burst")
    assert worker.status() == 0
    assert "hello Zo\\xeb" in worker.output


def test_a_worker_in_a_program_leaves_the_streams_alone(project, monkeypatch):
    job_id = project.enqueue("any", max_attempts=1)
    with open(os.devnull, "w", encoding="ascii") as output, monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", output)
        Worker(project.store, {"default": lambda job: print("\u2713")}, burst=True).run()
    assert "UnicodeEncodeError" in project.store.queue("default").get_job(job_id).last_error
