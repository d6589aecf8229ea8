"""Reads the clauses of the contract from the pages in docs/contract."""

import re
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
_CLAUSE = re.compile(r"^## \[([a-z-]+)\]\n(.*?)(?=^## |\Z)", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True)
class Clause:
    page: Path
    text: str


def clauses(root: Path = ROOT) -> dict[str, Clause]:
    """Return the clauses of the checkout at `root` by ID. Raises ValueError if an ID repeats."""
    found: dict[str, Clause] = {}
    for page in sorted(root.glob("docs/contract/*.md")):
        for id, text in _CLAUSE.findall(page.read_text(encoding="utf-8")):
            if id in found:
                raise ValueError(f"[{id}] is in both {found[id].page.name} and {page.name}")
            found[id] = Clause(page, text)
    return found
