"""Checks that the object lists used by the installer and the doctor match what the sources create.

Run by `python -m tests.lint`.
"""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

from alkstore.engines.installers import compose
from tests.lint.sqlite import schema_after
from tests.lint.upgrade_steps import without_comments

_CREATE = re.compile(
    r"^ *'?CREATE (?:OR REPLACE |UNIQUE |CONSTRAINT )?(TABLE|INDEX|TYPE|VIEW|TRIGGER|FUNCTION) "
    r"(?!%1)(?:IF NOT EXISTS )?(?:\S+\.)?(\w+)",  # %1 starts a name in a remedy of the doctor
    re.MULTILINE,
)


def check(sql: Path) -> list[str]:
    return [*_sqlite(sql), *_postgres(sql)]


def _sqlite(sql: Path) -> list[str]:
    file = "sqlite/ops/doctor/objects.sql"
    lists = re.findall(r'"(\w+)": \[(.*?)\]', (sql / file).read_text(encoding="utf-8"), re.S)
    created = [
        row[:2] for row in schema_after(compose("sqlite", sql)) if not row[1].startswith("sqlite_")
    ]
    return _compare(file, lists, created)


def _postgres(sql: Path) -> list[str]:
    """Primary keys and sequences have no CREATE: test_missing_objects.py checks those."""
    file = "postgres/core/installed.sql"
    lists = re.findall(r"\('([a-z]+)', '\{(.*?)\}'", (sql / file).read_text(encoding="utf-8"), re.S)
    lists = [(kind, re.sub(r"\w+_(pkey|seq)\b", "", names)) for kind, names in lists]
    created = _CREATE.findall(without_comments(compose("postgres", sql)))
    return _compare(file, lists, [(kind.lower(), name) for kind, name in created])


def _compare(file: str, lists: list[tuple[str, str]], created: list[tuple[str, str]]) -> list[str]:
    listed = Counter((kind, name) for kind, names in lists for name in re.findall(r"\w+", names))
    return [
        *(f"{file}: add {kind} {name} to the list" for kind, name in Counter(created) - listed),
        *(
            f"{file}: remove {kind} {name} from the list"
            for kind, name in listed - Counter(created)
        ),
    ]
