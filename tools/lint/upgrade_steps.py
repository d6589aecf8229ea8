"""Checks that each change to a PostgreSQL table, type or index has a step in sql/postgres/upgrades.

Run by `python -m tools.lint`. tests/python/sql/postgres/test_upgrade.py tests that the steps work.
"""

import re
from collections.abc import Mapping

from alkstore._engines.installers import parse_version

STORED = re.compile(r"CREATE (?:TABLE|TYPE|(?:UNIQUE )?INDEX \w+ ON) \S+\.(\w+)[^;]*")


def check(installer: str, steps: Mapping[str, str], releases: Mapping[str, str]) -> list[str]:
    """Return the changes that lack a step. `steps` and `releases` map versions to SQL."""
    new = stored_objects(installer)
    return [
        f"{name} has changed since {version}, but no later upgrade step mentions it"
        for version, old_installer in releases.items()
        for name in sorted({name for name, _ in stored_objects(old_installer) - new})
        if not any(
            re.search(rf"\b{name}\b", without_comments(step))
            for later, step in steps.items()
            if parse_version(later) > parse_version(version)
        )
    ]


def stored_objects(installer: str) -> set[tuple[str, str]]:
    """Return (name, statement) for each table, type and index. An index has its table's name."""
    text = " ".join(without_comments(installer).replace("IF NOT EXISTS ", "").split())
    return {(found[1], found[0]) for found in STORED.finditer(text)}


def without_comments(sql: str) -> str:
    return re.sub("--.*", "", sql)
