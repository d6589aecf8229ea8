"""Decides which tests belong to `make test-quick`, `make test` and `make test-all`."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]


def _read_slow() -> frozenset[str]:
    """Return the entries of slow.txt, as "directory/", "file" or "file::test"."""
    entries = set()
    text = (TESTS / "slow.txt").read_text()
    for path, names in re.findall(r"^(\w\S*)\n((?: +\S+\n)*)", text, re.MULTILINE):
        entries |= {f"{path}::{name}" for name in names.split()} or {path}
    return frozenset(entries)


SLOW = _read_slow()
_SLOW_DIRECTORIES = tuple(entry for entry in SLOW if entry.endswith("/"))


def is_slow(path: Path, test: str = "") -> bool:
    """Return whether slow.txt lists the test, its whole file or one of its directories."""
    file = str(path).removeprefix(f"{TESTS}/")
    return file in SLOW or f"{file}::{test}" in SLOW or f"{file}/".startswith(_SLOW_DIRECTORIES)


def quick_tests(items: list[pytest.Function]) -> list[pytest.Function]:
    """Select each file's first test on PostgreSQL and its first other test, ignoring slow tests.

    Unlike a list, this rule covers a new feature as soon as the feature has a test file.
    """
    first: dict[tuple[Path, bool], pytest.Function] = {}
    for item in items:
        if not (item.get_closest_marker("slow") or item.get_closest_marker("matrix")):
            first.setdefault((item.path, _uses_postgres(item)), item)
    return list(first.values())


def _uses_postgres(item: pytest.Function) -> bool:
    engine = item.callspec.params.get("engine") if hasattr(item, "callspec") else None
    return engine == "postgres" if engine else "databases" in item.fixturenames
