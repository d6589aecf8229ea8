"""Prints the surface of the alkstore that is on the path, except its SQL, as JSON.

Reads JSON from standard input: the entry points by group and name, and further Python paths to
describe. Each release runs this in a process of its own.
"""

from __future__ import annotations

import json
import pkgutil
import sys
import tempfile
from importlib.util import find_spec

from . import interfaces, python


def main(entry_points: dict[str, dict[str, str]], paths: list[str], database: str) -> None:
    found = {}
    if find_spec("alkstore.django"):
        import django
        from django.conf import settings

        apps = ["django.contrib.auth", "django.contrib.contenttypes", "alkstore.django"]
        settings.configure(INSTALLED_APPS=apps)
        django.setup()
        found |= interfaces.django_commands()
    targets = [target for group in entry_points.values() for target in group.values()]
    for target in targets:
        pkgutil.resolve_name(target)  # an entry point that cannot be loaded is an error
    paths = sorted({*paths, *targets, *python.public_paths()})
    found |= python.surface(paths)

    script = pkgutil.resolve_name(entry_points["console_scripts"]["alkstore"])
    found |= interfaces.command_line(script)
    if "sqlite_utils" in entry_points:
        found |= interfaces.sqlite_utils_commands(entry_points["sqlite_utils"]["alkstore"])
    if "command alkstore metrics" in found:
        found |= interfaces.metrics(script, database)
    found |= interfaces.routes(database)
    json.dump({"paths": paths, "surface": found}, sys.stdout)


with tempfile.TemporaryDirectory() as folder:
    main(**json.load(sys.stdin), database=f"{folder}/app.db")
