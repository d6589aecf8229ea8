"""The check that runs before the targets that need Node.js."""

import shutil
import subprocess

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
    for name in ("make", "find"):
        (tmp_path / name).symlink_to(shutil.which(name))
    command, path = ["make", "check-node"], {"PATH": str(tmp_path)}
    done = subprocess.run(command, cwd=ROOT, env=path, capture_output=True, text=True)
    if problem is None:
        assert (done.returncode, done.stderr) == (0, "")
    else:
        line, _from_make = done.stderr.splitlines()
        assert done.returncode == 2
        assert "needs Node.js 26 or later" in line
        assert problem in line


def test_the_npm_package_is_built_without_python():
    command = ["make", "--dry-run", "--always-make", "npm-package", "PYTHON=python3"]
    assert "python" not in subprocess.check_output(command, cwd=ROOT, text=True)
