"""The command line imports a command when it is used."""

import subprocess
import sys
from argparse import ArgumentParser
from importlib import import_module

import pytest

from alkstore.cli.commands import MODULES

PROGRAM = """
import sys
from alkstore.cli import main
try:
    main()
finally:
    print(*sorted(sys.modules), file=sys.stderr)
"""


@pytest.mark.parametrize("module", MODULES)
def test_the_table_lists_the_commands_of_each_module(module):
    commands = ArgumentParser().add_subparsers()
    import_module(f"alkstore.cli.commands.{module}").register(commands)
    assert set(commands.choices) == set(MODULES[module])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["--version"], set()),
        (["--url", "work", "--schema=web", "enqueue", "--help"], {"change_jobs"}),
        (["--help", "enqueue"], set(MODULES)),
    ],
)
def test_only_the_needed_commands_are_imported(arguments, expected):
    command = [sys.executable, "-c", PROGRAM, *arguments]
    modules = subprocess.run(command, capture_output=True, text=True, check=True).stderr.split()
    assert {name for name in MODULES if f"alkstore.cli.commands.{name}" in modules} == expected
    assert "work" in expected or "alkstore.worker" not in modules
