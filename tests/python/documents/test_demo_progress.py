"""The demo's progress bar, which is the only use of rich."""

import runpy
import sys

import pytest

from tests.harness.pythons import ROOT

pytestmark = pytest.mark.slow


def test_a_terminal_gets_a_progress_bar(capsys, monkeypatch):
    progress = runpy.run_path(str(ROOT / "examples/demo.py"))["progress"]
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    with progress(4) as report:
        report(3)
    assert "75%" in capsys.readouterr().out
