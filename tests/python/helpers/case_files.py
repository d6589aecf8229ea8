"""Runs a program that contains many test cases, with a separate timeout for each case."""

import re
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from tests.python.helpers.waiting import until

# A verbose unittest prints "test_name (module.Class)" before each case. Scripts print "case: name".
_CASE = re.compile(r"^(?:test\w* \(|case: )", re.MULTILINE)


def run_cases(command: Sequence[str | Path], timeout_s: float = 240) -> str:
    """Return the program's output. It must announce at least one case, and succeed."""
    with tempfile.NamedTemporaryFile() as log:

        def output() -> str:
            return Path(log.name).read_text(errors="replace")

        def started() -> int:
            return len(_CASE.findall(output()))

        with subprocess.Popen(command, stdout=log, stderr=log) as process:

            def wait_for_next_case() -> None:
                before = started()
                until(lambda: process.poll() is not None or started() > before, timeout_s)

            try:
                while process.poll() is None:
                    wait_for_next_case()
            except AssertionError:
                raise AssertionError(f"a case took over {timeout_s} s:\n{output()}") from None
            finally:
                process.kill()
        assert process.returncode == 0, output()
        assert started(), f"no case ran:\n{output()}"
        return output()
