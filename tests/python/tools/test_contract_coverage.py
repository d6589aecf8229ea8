"""Tests for tools/lint/contract_coverage.py."""

from pathlib import Path

import pytest

from tools.lint import contract_coverage

pytestmark = pytest.mark.slow

IDS = ["ack", "wake"]
POSTGRES = ["[ack] it goes", "[ack] on PostgreSQL", "[wake] it rings"]
SQLITE = ["[ack] it goes"]
POSTGRES_ONLY = {"for a reason": {"[ack] on PostgreSQL"}}


def check(
    ids: list[str] = IDS, postgres: list[str] = POSTGRES, sqlite: list[str] = SQLITE
) -> set[str]:
    return set(contract_coverage.check(ids, postgres, sqlite, POSTGRES_ONLY, {}))


def test_matching_suites_pass() -> None:
    assert check() == set()


@pytest.mark.parametrize(
    ("suites", "complaint"),
    [
        ({"ids": [*IDS, "fail"]}, "[fail] has no test on PostgreSQL"),
        ({"ids": [*IDS, "fail"]}, "[fail] has no test on SQLite"),
        ({"sqlite": ["[ack] goes"]}, "[ack] goes: tested only on SQLite"),
        ({"sqlite": ["[ack] goes"]}, "[ack] it goes: tested only on PostgreSQL"),
        ({"sqlite": [*SQLITE, "[ax] x"]}, "[ax] x: the contract has no such clause"),
        (
            {"sqlite": [*SQLITE, "[ack] on PostgreSQL"]},
            "[ack] on PostgreSQL: is listed as PostgreSQL-only, but is missing or on both engines",
        ),
    ],
)
def test_each_kind_of_mismatch_is_reported(suites: dict[str, list[str]], complaint: str) -> None:
    assert complaint in check(**suites)


def test_titles_are_read_from_the_files(tmp_path: Path) -> None:
    for engine, text in (
        ("postgres", "SELECT ok(true, '[ack] it''s gone');"),
        ("sqlite", "-- [ack] it's gone\nSELECT 1;\n--> 1\n"),
    ):
        (tmp_path / "tests/sql" / engine).mkdir(parents=True)
        (tmp_path / "tests/sql" / engine / "ack.sql").write_text(text)
    assert contract_coverage.postgres_titles(tmp_path) == ["[ack] it's gone"]
    assert contract_coverage.sqlite_titles(tmp_path) == ["[ack] it's gone"]


def test_the_table_shows_which_suites_have_each_title() -> None:
    assert list(contract_coverage.table(IDS, POSTGRES, SQLITE)) == [
        "[ack]",
        "  both        it goes",
        "  PostgreSQL  on PostgreSQL",
        "[wake]",
        "  PostgreSQL  it rings",
    ]
