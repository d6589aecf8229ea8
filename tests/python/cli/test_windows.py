"""The command line under simulated Windows: legacy encodings and no POSIX process control."""

import os
import subprocess
import sys

import pytest

from alkstore._engines.installers import installer
from alkstore.cli.commands.work import ShellHandler
from tests.python.helpers.commands import working
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import record

pytestmark = pytest.mark.parametrize("engine", ["sqlite"])

WITHOUT_POSIX = """
import os, pkgutil, signal, sys
import asyncio, psycopg, subprocess, uvicorn  # these detect the platform in their own ways
for name in "killpg", "fork", "register_at_fork", "setsid", "getpgid", "uname":
    delattr(os, name)
for name in "SIGKILL", "SIGPIPE", "SIGHUP", "SIGALRM", "SIGCHLD", "SIGUSR1", "pthread_sigmask":
    delattr(signal, name)
sys.modules.update(dict.fromkeys(["fcntl", "resource", "termios", "pwd", "grp"]))
import alkstore
for module in pkgutil.walk_packages(alkstore.__path__, "alkstore."):
    if not any(part in module.name for part in ("django", "plugin", "__main__")):
        __import__(module.name)
with alkstore.open(sys.argv[1]) as store:
    stop = alkstore.StopToken.on_signals()
    store.queue("q").enqueue(7)
    alkstore.Worker(store, {"q": lambda job: (print(job.payload), stop.set())}, stop=stop).run()
"""


def output_in_cp1252(target, *arguments):
    environment = os.environ | {"PYTHONIOENCODING": "cp1252", "ALKSTORE_URL": target}
    return subprocess.check_output([sys.executable, "-m", "alkstore", *arguments], env=environment)


@pytest.mark.slow
def test_output_for_programs_is_utf8_in_any_locale(store, target):
    store.queue("é日").enqueue(1)
    assert output_in_cp1252(target, "sql", "postgres").decode() == installer("postgres")
    assert 'queue="é日"'.encode() in output_in_cp1252(target, "metrics")
    assert b"\xe9\\u65e5" in output_in_cp1252(target, "stats")


@pytest.mark.slow
def test_the_package_works_without_posix_functions(target):
    assert subprocess.check_output([sys.executable, "-c", WITHOUT_POSIX, target]) == b"7\n"


@pytest.mark.parametrize("has_taskkill", [True, False])
def test_a_timeout_kills_the_command_without_killpg(store, monkeypatch, tmp_path, has_taskkill):
    monkeypatch.delattr(os, "killpg")
    monkeypatch.setenv("SYSTEMROOT", str(tmp_path))
    calls = tmp_path / "calls"
    calls.touch()
    if has_taskkill:
        taskkill = tmp_path / "System32" / "taskkill.exe"
        taskkill.parent.mkdir()
        taskkill.write_text(f'#!/bin/sh\necho "$1 $2 $3" >> {calls}\n')
        taskkill.chmod(0o755)
    queue = store.queue("q", max_attempts=1)
    job_id = queue.enqueue(1)
    with working(store, ShellHandler("exec sleep 600", timeout_s=0.05)):
        until(lambda: record(queue, job_id).state == "dead")
    assert record(queue, job_id).last_error == "took longer than 0.05 s"
    assert calls.read_text() == ("/F /T /PID\n" if has_taskkill else "")
