"""The SQL reference covers every public object, and has working examples."""

import re
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import psycopg
import pytest

from alkstore import installer
from docs.site import sql_reference
from docs.site.sql_reference import COMMAND, ROOT, Entry
from tests.python.documents.guides import DOCS
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

Installation = tuple[Any, list[Entry]]
CORE = [
    "enqueue",
    "claim",
    "heartbeat",
    "ack",
    "retry",
    "release",
    "fail",
    "cancel",
    "sweep_expired",
]


@pytest.fixture
def installation(engine: str, request: pytest.FixtureRequest) -> Iterator[Installation]:
    """A connection to a new installation, and its public objects. Nothing is committed."""
    if engine == "sqlite":
        with closing(sqlite3.connect(":memory:")) as file:
            file.executescript(installer("sqlite"))
            yield file, sql_reference.sqlite_entries(file)
    else:
        with closing(psycopg.connect(request.getfixturevalue("empty_pg_url"))) as database:
            database.execute(installer("postgres").encode())
            database.execute("CREATE ROLE example_app")
            yield database, sql_reference.postgres_entries(database)


def test_every_public_object_is_described(engine: str, installation: Installation) -> None:
    _, entries = installation
    assert len(entries) > 50
    where = "COMMENT ON" if engine == "postgres" else "`-- alkstore_name:` header comment"
    for entry in entries:
        assert entry.description, f"{entry.name} needs a {where}; then run {COMMAND}"
        assert entry.example or entry.signature.startswith("TYPE"), f"{entry.name}: no example"
        if not re.search(
            "the same columns as|with the columns of", " ".join(entry.description.split())
        ):
            omitted = [field for field in entry.fields if f"`{field}`" not in entry.description]
            assert not omitted, f"the {where} of {entry.name} does not describe {omitted}"


def test_every_public_object_has_a_section(installation: Installation) -> None:
    _, entries = installation
    page = sql_reference.page(entries)
    assert set(re.findall(r"^#### (\w+)$", page, re.M)) == {entry.key for entry in entries}


def test_every_call_is_in_the_core_or_one_of_five_layers(
    engine: str, installation: Installation
) -> None:
    _, entries = installation
    calls = {entry.key for entry in entries if entry.signature.startswith(("alkstore.", "INSERT"))}
    layers = [
        [name for name in re.findall(r"^#### (\w+)$", section, re.M) if name in calls]
        for section in sql_reference.page(entries).split("\n## ")
        if "\n#### " in section
    ]
    assert len(layers) == 6
    assert layers[0] == CORE
    assert sorted(name for layer in layers for name in layer) == sorted(calls)
    if engine == "postgres":
        contract = (ROOT / "docs/contract.md").read_text(encoding="utf-8")
        rows = re.findall(r"^\| \*\*.*", contract, re.M)
        assert [re.findall(r"`(\w+)`", row) for row in rows] == layers


def test_the_opening_loop_acknowledges_a_job(engine: str, installation: Installation) -> None:
    connection, entries = installation
    loops = blocks(sql_reference.page(entries), "sql")[0].split("-- SQLite")
    *statements, _ = loops[engine == "sqlite"].split(";")
    results = {each: connection.execute(each).fetchall() for each in statements}
    enqueue, claim, ack = (each for each in statements if results[each])
    assert (results[enqueue], len(results[claim]), results[ack]) == ([(1,)], 1, [(1,)])
    assert connection.execute(claim).fetchall() == ([] if engine == "postgres" else [("[]",)])


def test_the_opening_says_when_to_use_each_claim_and_ack() -> None:
    page = (DOCS / "reference/sql.md").read_text(encoding="utf-8")
    advice = page.partition("## Which calls to use")[2].partition("\n## ")[0]
    calls = re.findall(r"^alkstore\.((?:claim|ack|settle)\w*)\(", page, re.M)
    assert "claim_next" in calls
    assert [name for name in calls if f"(#{name})" not in advice] == []


def test_every_example_runs(installation: Installation) -> None:
    connection, entries = installation
    [publish] = [entry for entry in entries if entry.name.endswith("publish")]
    connection.execute(publish.example)  # the example of save_offset needs an event with an offset
    if isinstance(connection, psycopg.Connection):
        connection.execute("SET CONSTRAINTS ALL IMMEDIATE")
    for entry in entries:
        if entry.example:
            assert entry.name in entry.example
            if not entry.signature.startswith("CALL"):
                connection.execute(entry.example).fetchall()


def test_the_examples_of_the_procedures_run_in_psql(pg_url: str) -> None:
    page = (DOCS / "reference/sql.md").read_text()
    run, sweep = re.findall(r"\.\n\n```sql\n([^`]*CALL [^`]*)```", page)
    script = f"SELECT alkstore.enqueue('emails', '1'); {run} {sweep} TABLE alkstore.jobs;"
    psql = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", pg_url]
    assert subprocess.check_output(psql, input=script, text=True) == "1\n"


def test_an_object_without_a_topic_is_reported() -> None:
    with pytest.raises(ValueError, match="add new_call to tools/generate/catalog"):
        sql_reference.page([Entry("alkstore_new_call", [], "", "Does something.")])
