"""The check that runs before the targets that need Node.js."""

import subprocess
import sys

import pytest

from tests.python.helpers.languages import ROOT


@pytest.mark.parametrize(
    ("programs", "problem"),
    [
        ({}, "node was not found"),
        ({"node": "v26.0.0"}, "npm was not found"),
        ({"node": "v24.19.0", "npm": "11.0.0"}, "node is version 24.19.0"),
        ({"node": "v26.0.0", "npm": "11.0.0"}, None),
        ({"node": "v100.0.0", "npm": "11.0.0"}, None),
    ],
)
def test_a_missing_or_old_nodejs_is_reported_in_one_line(programs, problem, tmp_path):
    for name, version in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\necho {version}")
        (tmp_path / name).chmod(0o755)
    command, path = [sys.executable, "-m", "tests.harness.nodejs"], {"PATH": str(tmp_path)}
    done = subprocess.run(command, cwd=ROOT, env=path, capture_output=True, text=True)
    if problem is None:
        assert (done.returncode, done.stderr) == (0, "")
    else:
        [line] = done.stderr.splitlines()
        assert done.returncode == 1
        assert "needs Node.js 26 or later" in line
        assert problem in line
