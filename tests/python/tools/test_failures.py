"""A failed .ci/run ends with the names of what has failed."""

import subprocess
import sys

import pytest

from tests.harness.failures import summary

pytestmark = pytest.mark.slow


def test_the_summary_names_each_failed_target_and_test_once(tmp_path):
    (tmp_path / "test_a.py").write_text(
        "def test_good(): ...\ndef test_bad(): assert 0\ndef test_setup(missing): ..."
    )
    (tmp_path / "a.t").write_text('print "1..1\\nnot ok 1\\n";')
    (tmp_path / "Makefile").write_text(
        "all: python sql prove good\n"
        f"python: ; {sys.executable} -m pytest --disable-plugin-autoload test_a.py\n"
        "sql: ; @echo 'not ok 2 - ack: [ack] deletes'; false\n"
        "prove: ; prove a.t\n"
        "good: ; true\n"
    )
    run = subprocess.run(["make", "-k"], cwd=tmp_path, capture_output=True, text=True)
    assert summary(2 * (run.stdout + run.stderr)).splitlines() == [
        "Failed stages: python, sql, prove",
        "Failed test: test_a.py::test_bad",
        "Failed test: test_a.py::test_setup",
        "Failed test: ack: [ack] deletes",
        "Failed test: a.t",
    ]
