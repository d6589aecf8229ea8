"""What PostgreSQL has stored already does not change without a step in sql/postgres/upgrades.

Whether the step is right, a server tells: tests/python/sql/postgres/test_upgrade.py.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from alkstore.engines.installers import numbers

STORED = re.compile(r"CREATE (?:TABLE|TYPE|(?:UNIQUE )?INDEX \w+ ON) \S+\.(\w+)[^;]*")


def check(installer: str, steps: Mapping[str, str], releases: Mapping[str, str]) -> list[str]:
    """The complaints about an installer; steps and the installers of releases by their version."""
    new = stored(installer)
    return [
        f"{name} is not as in {version}, and no step of a later version names it"
        for version, former in releases.items()
        for name in sorted({name for name, _ in stored(former) - new})
        if not any(
            re.search(rf"\b{name}\b", without_comments(step))
            for later, step in steps.items()
            if numbers(later) > numbers(version)
        )
    ]


def stored(installer: str) -> set[tuple[str, str]]:
    """The tables, types and indexes that it makes: whose, and the statement."""
    text = " ".join(without_comments(installer).replace("IF NOT EXISTS ", "").split())
    return {(found[1], found[0]) for found in STORED.finditer(text)}


def without_comments(sql: str) -> str:
    return re.sub("--.*", "", sql)
