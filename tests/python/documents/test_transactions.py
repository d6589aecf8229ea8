"""The examples in docs/guides/transactions.md commit a job together with a row."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import alkstore
from tests.python.documents.test_readme import (
    BLOCK,
    ROOT,
    blocks,
    lines,
    run,
    run_python,
    sessions,
)

PAGE = (ROOT / "docs/guides/transactions.md").read_text()
CREATE_TABLE = "CREATE TABLE " + PAGE.partition("the table `")[2].partition("`")[0]


@pytest.fixture(autouse=True)
def account_table(store: alkstore.Store) -> None:
    query(store, CREATE_TABLE)


def query(store: alkstore.Store, statement: str) -> list[Any]:
    with store.transaction() as tx, closing(tx.connection.execute(statement)) as cursor:
        return cursor.fetchall() if cursor.description else []


def recipients(store: alkstore.Store) -> list[int]:
    return [job.payload["to"] for job in store.queue("emails").claim_batch("test", 10)]


def test_the_sql_examples_commit_a_job_with_its_row(
    store: alkstore.Store, engine: str, target: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert {kind for kind, _ in BLOCK.findall(PAGE)} == {"console", "python", "sql"}
    monkeypatch.setenv("HOME", str(tmp_path))  # no .psqlrc or .sqliterc
    in_psql, in_sqlite3 = blocks(PAGE, "console")
    shell, block = ("sqlite3", in_sqlite3) if engine == "sqlite" else ("psql", in_psql)
    [session] = sessions(block)
    printed = run(f"{shell} '{target}'", "\n".join(session.typed) + "\n")
    assert lines(printed) == lines("\n".join(session.prints))
    assert query(store, "SELECT id, name FROM account") == [(7, "Ada")]
    if engine == "sqlite":
        assert recipients(store) == [7]
    else:
        assert lines(run(f"psql -At '{target}'", *blocks(PAGE, "sql"))) == ["1|1|7", "7|Ada"]


def test_the_python_examples_commit_jobs_with_their_rows(
    store: alkstore.Store, engine: str, target: str
) -> None:
    for example in blocks(PAGE, "python"):
        if engine == "sqlite":
            code = example.replace("sqlite:///app.db", f"sqlite:///{target}")
        else:
            url = target.replace("postgresql:", "postgresql+psycopg:")
            code = example.replace("sqlite:///app.db", url).replace("= ?", "= %s")
        names: dict[str, Any] = {}
        run_python(code, target, names)
        if "engine" in names:
            names["engine"].dispose()
    accounts = query(store, "SELECT id, name FROM account ORDER BY id")
    assert accounts == [(8, "BOB"), (9, "Eve"), (10, "Kim")]
    assert store.queue("emails").get_job(1) is None
    assert recipients(store) == [9, 10]
