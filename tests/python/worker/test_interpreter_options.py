"""Child processes start with the worker's interpreter and its options."""

import json
import multiprocessing
import subprocess
import sys
from pathlib import Path

import pytest

import alkstore
from alkstore.worker.executors.processes import process, unix
from tests.python.helpers.platforms import needs_linux

SETTINGS = "import sys; print(sys.flags, sys.warnoptions, sys._xoptions)"
OPTIONS = f"""
import json, sys
sys.path.insert(0, {str(Path(alkstore.__file__).parent.parent)!r})
from {process.__name__} import _interpreter_options
print(json.dumps(_interpreter_options()))
"""


def python(*arguments: str) -> list[str]:
    return subprocess.check_output([sys.executable, *arguments], text=True).splitlines()


@pytest.mark.parametrize(
    "options", ["", "-OO -B -bb -I", "-E -s -b -Wignore -Werror::UserWarning -Xdev -Xutf8=0"]
)
def test_a_child_has_the_interpreter_settings_of_the_worker(options: str) -> None:
    settings, inherited = python(*options.split(), "-P", "-c", SETTINGS + OPTIONS)
    assert python(*json.loads(inherited), "-P", "-c", SETTINGS) == [settings]


def test_a_child_uses_the_executable_that_multiprocessing_was_given(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(subprocess, "Popen", lambda command, **_: command)
    multiprocessing.set_executable("/opt/python")
    try:
        assert unix._start_watchdog([], {}, 3, 4, 5).count("/opt/python") == 2
    finally:
        multiprocessing.set_executable(sys.executable)


def test_a_frozen_program_needs_an_interpreter_for_processes(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(sys, "frozen", True, raising=False)
    with alkstore.open(tmp_path / "app.db") as store:
        alkstore.Worker(store, {"q": print}, concurrency=2)
        with pytest.raises(alkstore.InvalidOption, match="frozen program: use concurrency"):
            alkstore.Worker(store, {"q": print}, processes=2)
        monkeypatch.setattr(sys, "executable", "/opt/program")  # multiprocessing has another
        assert alkstore.Worker(store, {"q": print}, processes=2).processes == 2


@needs_linux("/dev/shm")
def test_a_child_starts_without_memfd_create_or_a_temporary_directory(tmp_path, monkeypatch):
    monkeypatch.delattr("os.memfd_create", raising=False)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "missing"))
    with alkstore.open(tmp_path / "app.db") as store:
        store.queue("q").enqueue(1)
        alkstore.Worker(store, {"q": print}, processes=1, burst=True).run()
        assert store.queue("q").next_due() is None
