"""A hung test ends its run and is named, whatever it does."""

import os
import re
import subprocess
import sys

import pytest

from tests.harness.processes import is_alive
from tests.harness.releases import ROOT
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

PROGRAM = """
import itertools, os, signal, pytest

def spin(signals=signal.valid_signals() - {signal.SIGABRT}):
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)
    sum(itertools.repeat(0))  # never releases the GIL

@pytest.fixture
def forked_child():
    if not (pid := os.fork()):
        signal.pause()  # with pytest's pipes
    with open("child", "w") as file:
        file.write(str(pid))

@pytest.fixture
def hung_teardown():
    yield
    spin()

@pytest.mark.timeout(2, func_only=True)
def test_spins(forked_child): spin()

@pytest.mark.timeout(2, func_only=True)
def test_fails(forked_child, hung_teardown): assert False

@pytest.mark.timeout(2, func_only=True)
def test_blocks_every_signal(forked_child): spin(signal.valid_signals())
"""


@pytest.mark.parametrize(
    ("name", "processes", "has_stacks"),
    [
        ("test_spins", "1", True),
        ("test_fails", "0", True),
        ("test_blocks_every_signal", "0", False),
    ],
)
def test_a_hung_test_is_named_once_and_leaves_no_process(tmp_path, name, processes, has_stacks):
    (tmp_path / "test_a.py").write_text(PROGRAM)
    options = ["-c", ROOT / "pyproject.toml", "--rootdir=.", "--dist=loadfile", "-n", processes]
    result = subprocess.run(
        [sys.executable, "-m", "pytest", *options, f"test_a.py::{name}"],
        cwd=tmp_path,
        env={key: value for key, value in os.environ.items() if not key.startswith("PYTEST_")},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert result.returncode != 0
    named = re.findall("^not ok 0 - (.*)", result.stderr, re.MULTILINE)
    assert named == [f"test_a.py::{name} did not end within 2 s"], result
    assert ("most recent call first" in result.stderr) == has_stacks
    until(lambda: not is_alive(int((tmp_path / "child").read_text())))
