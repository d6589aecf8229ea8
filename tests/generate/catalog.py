"""Reads catalog.toml, which also explains the fields."""

from __future__ import annotations

import tomllib
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from tests.generate.text import ROOT, read
from tests.harness.contract import clauses

FILE = "tests/generate/catalog.toml"
# A permission error suggests grant functions in this order.
KINDS = ("producer", "application", "worker", "scheduler", "viewer", "operator")


@dataclass(frozen=True)
class Item:
    clauses: str = ""
    roles: str = ""
    upgrade: dict[str, str] = field(default_factory=dict)
    router: str = ""
    result: str = ""
    python: str = ""


TOPICS = {
    title: {name: Item(**fields) for name, fields in items.items()}
    for title, items in tomllib.loads(read(ROOT / FILE)).items()
}
ITEMS = {name: item for items in TOPICS.values() for name, item in items.items()}


def require(names: Iterable[str]) -> None:
    if unlisted := set(names) - ITEMS.keys():
        raise ValueError(f"add {', '.join(sorted(unlisted))} to {FILE}")


def validate(objects: Collection[str]) -> None:
    """Raise ValueError unless the catalog agrees with the contract and the existing objects."""
    require(name for name in objects if not name.startswith("_"))
    ids = clauses()
    for name, item in ITEMS.items():
        for what, words, known in (
            ("object", " ".join([name, *item.upgrade.values()]), objects),
            ("clause", item.clauses, ids),
            ("role", item.roles, KINDS),
            ("router setting", item.router, ("reads", "wakes")),
        ):
            if unknown := [word for word in words.split() if word not in known]:
                raise ValueError(f"{FILE}: {name} names the unknown {what} {unknown[0]}")
        if not item.clauses and not name.startswith("_"):
            raise ValueError(f"{FILE}: {name} needs a clause")
        if sum(name in items for items in TOPICS.values()) > 1:
            raise ValueError(f"{FILE}: {name} is in several sections")
