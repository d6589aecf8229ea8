"""Every page and clause of the contract can be found from its entry page."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.harness.contract import ROOT, clauses


def test_the_entry_page_lists_every_page_with_its_clauses() -> None:
    entry = (ROOT / "docs/contract.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| \[.*?\]\(contract/([\w-]+\.md)\) \|(.*)", entry, re.MULTILINE)
    expected: dict[str, list[str]] = {page.name: [] for page in ROOT.glob("docs/contract/*.md")}
    for id, clause in clauses().items():
        expected[clause.page.name].append(f"[{id}](contract/{clause.page.name}#{id})")
    assert {page: re.findall(r"\[.*?\)", links) for page, links in rows} == expected


def test_a_clause_id_on_two_pages_is_reported(tmp_path: Path) -> None:
    folder = tmp_path / "docs/contract"
    folder.mkdir(parents=True)
    for name in ("a.md", "b.md"):
        (folder / name).write_text("# Title\n\n## [ack]\n\nA rule.\n")
    with pytest.raises(ValueError, match=r"\[ack\] is in both a\.md and b\.md"):
        clauses(tmp_path)
