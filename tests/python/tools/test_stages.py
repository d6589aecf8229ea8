"""A run of stages continues after a failure, and ends with the result of each."""

import os
import re
import sys
from pathlib import Path

import pytest

from tests.harness import stages

pytestmark = pytest.mark.slow


@pytest.fixture
def run(tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(tmp_path)

    def run(*arguments):
        status = stages.main(list(arguments))
        output, summary = capfd.readouterr().out.split("\nresult   min:s  command\n")
        return status, output, re.sub(r" +\d+:\d\d  ", ": ", summary).splitlines()

    return run


def test_the_summary_names_each_stage_and_failed_test(run):
    Path("test_a.py").write_text(
        "def test_good(): ...\ndef test_bad(): assert 0\ndef test_setup(missing): ..."
    )
    Path("a.t").write_text('print "1..1\\nnot ok 1\\n";')
    python = f"{sys.executable} -m pytest --disable-plugin-autoload test_a.py"
    sql = "echo 'not ok 2 - ack: [ack] deletes'; false"
    status, output, summary = run(python, "--beside", sql, "--background", "prove a.t", "true")
    assert (status, "assert 0" in output, "Failed 1/1" in output) == (1, True, True)
    assert summary == [
        f"FAILED: {python}",
        "  failed test: test_a.py::test_bad",
        "  failed test: test_a.py::test_setup",
        f"FAILED: {sql}",
        "  failed test: ack: [ack] deletes",
        "FAILED: prove a.t",
        "  failed test: a.t",
        "passed: true",
    ]


def test_a_required_stage_stops_the_run_if_it_fails(run):
    status, _, summary = run("--required", "true", "--required", "false", "touch ran")
    assert summary == ["passed: true", "FAILED: false", "not run: touch ran"]
    assert (status, Path("ran").exists()) == (1, False)


@pytest.mark.parametrize(
    "arguments",
    [("cat pipe", "--beside", "echo a > pipe"), ("--background", "echo a > pipe", "cat pipe")],
)
def test_stages_run_at_the_same_time_without_mixing_their_output(run, arguments):
    os.mkfifo("pipe")
    assert run(*arguments)[:2] == (0, "==> cat pipe\na\n==> echo a > pipe\n")


@pytest.mark.parametrize("arguments", [[], ["--required"], ["--beside", "true"], ["--unknown"]])
def test_wrong_arguments_are_refused(arguments):
    with pytest.raises(SystemExit, match="--beside"):
        stages.main(arguments)
