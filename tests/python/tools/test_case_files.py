"""The runner of programs that contain many test cases."""

import sys

import pytest

from tests.python.helpers import case_files
from tests.python.helpers.case_files import run_cases
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

# Starts each case when a file with its number appears.
STEPS = """
import os, time
for number in "123":
    while not os.path.exists(number):
        time.sleep(0.01)
    print("case:", number, flush=True)
"""


def test_each_case_has_its_own_timeout(tmp_path, monkeypatch):
    timeouts = []

    def wait(condition, timeout_s):
        timeouts.append(timeout_s)
        (tmp_path / str(len(timeouts))).touch()
        until(condition, timeout_s)

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(case_files, "until", wait)
    assert run_cases([sys.executable, "-c", STEPS], 90) == "case: 1\ncase: 2\ncase: 3\n"
    assert timeouts[:3] == [90, 90, 90]


@pytest.mark.parametrize(
    ("script", "timeout_s", "message"),
    [
        ("while :; do echo retrying; sleep 0.01; done", 0.2, "a case took over 0.2 s"),
        ("echo case: broken; exit 1", 60, "case: broken"),
        ("echo OK", 60, "no case ran"),
    ],
)
def test_a_hung_failed_or_empty_program_fails(script, timeout_s, message):
    with pytest.raises(AssertionError, match=message):
        run_cases(["sh", "-c", script], timeout_s)
