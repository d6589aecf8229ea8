"""The log that a worker command configures shows control characters as text."""

import subprocess
import sys

import pytest

PROGRAM = r"""
import logging
from alkstore.runner.options import configure_logging, log_to_stderr
log = logging.getLogger("alkstore")
{setup}
error = ValueError("outer\x9b2J")
error.__cause__ = ValueError("inner\x1b]0;title\x07")
log.error("task %s", "a\x1b[2J\r\0\u202e\tb", exc_info=error)
"""


@pytest.mark.parametrize("setup", ["configure_logging(None)", "log_to_stderr(log, None)"])
def test_messages_and_chained_exceptions_are_escaped(setup):
    command = [sys.executable, "-c", PROGRAM.format(setup=setup)]
    log = subprocess.run(command, capture_output=True, check=True).stderr.decode()
    assert "ERROR task a\\x1b[2J\\r\\x00\\u202e\tb\n" in log
    assert "inner\\x1b]0;title\\x07\n" in log
    assert "outer\\x9b2J\n" in log
