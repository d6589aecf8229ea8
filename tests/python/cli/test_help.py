"""The list of commands in `alkstore --help`."""

import re

from tests.python.helpers.command_list import parsers
from tests.python.helpers.commands import run


def test_the_help_lists_each_command_once_in_groups(capsys):
    status, output, _ = run(capsys, "--help")
    assert status == 0
    assert re.match(r"workers:\n  worker +run the tasks", output.split("\n\n")[2])
    assert sorted(re.findall(r"^  ([a-z][a-z-]+)  +\w", output, re.MULTILINE)) == sorted(parsers())
    assert run(capsys, "get", "--help")[1].startswith("usage: alkstore get [-h]")
