"""The commands, metrics and dashboard routes of the alkstore that is on the path."""

from __future__ import annotations

import argparse
import io
import pkgutil
import re
from collections.abc import Callable
from contextlib import redirect_stdout, suppress
from importlib.util import find_spec
from unittest.mock import patch

import alkstore

from . import Parameter, Surface


def command_line(main: Callable[..., int]) -> Surface:
    """Takes the parser from the running program, so that it does not matter where it is built."""
    parse_args = patch.object(
        argparse.ArgumentParser, "parse_args", autospec=True, side_effect=SystemExit
    )
    with parse_args as called, suppress(SystemExit):
        main([])
    return _argparse("alkstore", called.call_args.args[0])


def django_commands() -> Surface:
    from django.core.management import get_commands, load_command_class

    found: Surface = {}
    for name, app in get_commands().items():
        if app == "alkstore.django":
            parser = load_command_class(app, name).create_parser("manage.py", name)
            found |= _argparse(f"manage.py {name}", parser)
    return found


def _argparse(command: str, parser: argparse.ArgumentParser) -> Surface:
    found: Surface = {}
    signature = []
    positionals = [action for action in parser._actions if not action.option_strings]
    for action in parser._actions:
        if action.option_strings:
            signature += (Parameter(flag, None, action.required) for flag in action.option_strings)
            labels = action.option_strings
        else:
            position = positionals.index(action)
            required = action.required and action.nargs not in ("?", "*")
            signature.append(Parameter(None, position, required))
            labels = [f"argument {position + 1}"]
        if isinstance(action, argparse._SubParsersAction):
            for name, subparser in action.choices.items():
                found |= _argparse(f"{command} {name}", subparser)
            continue
        forms = [f"with the value {choice}" for choice in action.choices or ()]
        forms += ["with a value"] * (action.nargs != 0)
        forms += ["with several values"] * (action.nargs in ("*", "+"))
        forms += ["without a value"] * (action.nargs in (0, "?", "*"))
        found |= {f"command {command} {label} {form}": [] for label in labels for form in forms}
    return found | {f"command {command}": [signature]}


def sqlite_utils_commands(plugin: str) -> Surface:
    import click
    from sqlite_utils.cli import cli as root

    pkgutil.resolve_name(plugin).register_commands(root)
    found: Surface = {}
    for name, command in root.commands["alkstore"].commands.items():
        arguments = [each for each in command.params if isinstance(each, click.Argument)]
        options = [each for each in command.params if isinstance(each, click.Option)]
        signature = [Parameter(None, n, each.required) for n, each in enumerate(arguments)]
        signature += (
            Parameter(flag, None, each.required) for each in options for flag in each.opts
        )
        found[f"command sqlite-utils alkstore {name}"] = [signature]
    return found


def metrics(main: Callable[..., int], database: str) -> Surface:
    with alkstore.open(database) as store:
        store.queue("q").enqueue(1)
    with redirect_stdout(io.StringIO()) as output:
        main(["metrics", "--url", database])
    types = re.findall(r"^# TYPE (\w+) (\w+)$", output.getvalue(), re.MULTILINE)
    return {f"metric {name} ({kind})": [] for name, kind in types}


def routes(database: str) -> Surface:
    if not find_spec("alkstore.web"):
        return {}
    from alkstore.web import app

    return {
        f"route {method} {route.path}": []
        for route in app(database, write=True).routes
        for method in getattr(route, "methods", ["GET"])
    }
