"""A worker's log shows control characters as text, however logging is configured."""

import logging
import subprocess
import sys

import pytest

import alkstore.worker

pytestmark = pytest.mark.parametrize("engine", ["sqlite"])

FAILING = r"""
import logging, os, sys

def fail(job=None, **_):
    raise ValueError("outer" + chr(27) + "[2J") from OSError("inner" + chr(7))
"""

LIBRARY = """
import alkstore
{setup}
if __name__ == "__main__":
    with alkstore.open(sys.argv[1]) as store:
        store.queue("q", max_attempts=1).enqueue(1)
        alkstore.Worker(store, dict(q=fail), burst=True, {options}).run()
"""

APP = """
from alkstore.tasks import App
{setup}
app = App({target!r})

@app.task(name="t")
def task():
    {body}
"""

FAIL_IN_CHILD = "if os.environ.setdefault('WORKER_PID', pid := str(os.getpid())) != pid: fail()"

DJANGO = """
from django.core.management import execute_from_command_line
from django.conf import settings
import django

settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": sys.argv[1]}},
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}},
    LOGGING={
        "version": 1,
        "disable_existing_loggers": False,
        "handlers": {"console": {"class": "logging.StreamHandler"}},
        "root": {"handlers": ["console"], "level": "INFO"},
    },
)
django.setup()
from django import tasks
from django.tasks.signals import task_finished

@tasks.task
def task():
    fail()

task_finished.connect(fail)

def main():
    task.enqueue()
    execute_from_command_line(["manage.py", "alkstore_worker", "--burst", *sys.argv[2:]])
"""


@pytest.fixture
def run(tmp_path, store):
    """Save a program as shop.py, run Python, and check that the log has both errors, escaped."""

    def run(program, *arguments, status=0):
        (tmp_path / "shop.py").write_text(FAILING + program)
        command = [sys.executable, *arguments]
        done = subprocess.run(command, capture_output=True, cwd=tmp_path, timeout=120)
        log = done.stderr.decode()
        assert done.returncode == status, log
        assert log.expandtabs().replace("\n", "").isprintable(), log
        assert "ValueError: outer\\x1b[2J\n" in log
        assert "OSError: inner\\x07\n" in log
        return log

    return run


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "processes=1"])
@pytest.mark.parametrize("setup", ["", "logging.basicConfig()"])
@pytest.mark.sampled
def test_a_worker_in_a_program(run, target, setup, options):
    run(LIBRARY.format(setup=setup, options=options), "shop.py", target)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setup", "body", "options", "status"),
    [
        ("logging.basicConfig()", "fail()", [], 0),
        ("", "try: fail()\n    except ValueError: logging.exception('own')", ["--processes=1"], 0),
        ("fail()", "pass", [], 1),
        (FAIL_IN_CHILD, "pass", ["--processes=1"], 1),
    ],
    ids=["basicConfig", "own message", "import", "import in a child"],
)
def test_the_worker_command(run, store, target, setup, body, options, status):
    store.queue("default").enqueue({"task": "t"})
    program = APP.format(setup=setup, target=target, body=body)
    run(program, "-m", "alkstore", "worker", "shop:app", "--burst", *options, status=status)


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--processes=1"]])
def test_the_django_command_with_a_console_handler(run, tmp_path, target, options):
    (tmp_path / "manage.py").write_text("import shop\nif __name__ == '__main__': shop.main()")
    log = run(DJANGO, "manage.py", target, *options)
    assert "state=FAILED\nValueError: outer\\x1b[2J\n" in log
    assert "send_robust() (outer\\x1b[2J)" in log


def test_the_work_command_escapes_the_error_that_it_logs(store, target):
    store.queue("q").enqueue(1)
    script = r"printf '\033[2J\n' >&2; exit 1"
    command = [sys.executable, "-m", "alkstore", "work", "q", "--exec", script, "--url", target]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            line = next(line for line in process.stderr if "exit status" in line)
        finally:
            process.kill()
    assert line.endswith("exit status 1: \\x1b[2J\n")


def test_a_huge_error_is_cut_and_keeps_its_ends_frames_and_cause(engine, caplog):
    text = "start" + "\a" * 100 + "x" * 1_000_000 + "end"
    try:
        raise ValueError(text) from KeyError("the cause" + text)
    except ValueError as error:
        logging.getLogger("alkstore").warning("job %d: %s", 1, error, exc_info=error)
    [record] = caplog.records
    message = record.getMessage()
    assert 65_000 < len(message) <= 65_536
    assert (message[:16], message[-4:]) == ("job 1: start\\x07", "xend")
    assert len(record.exc_text) <= 65_536
    for part in "KeyError: 'the cause", "raise ValueError(text)", "ValueError: start", "[...]":
        assert part in record.exc_text


def test_error_reporters_get_the_exception_and_the_template(engine, caplog):
    inner = ValueError()
    inner.add_note("note\x9b")
    error = ExceptionGroup("group", [inner])
    alkstore.worker.worker.log.error("job %d: %s", 1, "é\r\0\u202e\t\n", exc_info=error)
    [record] = caplog.records
    assert (record.msg, record.args) == ("job %d: %s", (1, "é\\r\\x00\\u202e\t\n"))
    assert record.exc_info[1] is error
    assert "note\\x9b\n" in caplog.text


@pytest.mark.parametrize(
    ("message", "args", "expected"),
    [
        ("5%\a", (), r"5%\x07"),
        ("%r %s", ("\a", "%\a"), r"'\x07' %\x07"),
        ("%(a)s", ({"a": "\a"},), r"\x07"),
    ],
)
def test_any_form_of_message_is_escaped_once(engine, caplog, message, args, expected):
    logging.getLogger("alkstore.tasks").error(message, *args)
    assert caplog.messages == [expected]


@pytest.mark.parametrize("args", [(1,), ("not a number",)])
def test_other_records_are_left_to_the_formatter(engine, args):
    exc_info = (ValueError, ValueError("a\nb"), None)
    record = logging.makeLogRecord({"msg": "%d", "args": args, "exc_info": exc_info})
    before = vars(record).copy()
    assert logging.getLogger("alkstore").filter(record)
    assert vars(record) == before
