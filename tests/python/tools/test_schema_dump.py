"""The schema dumps in docs/schema are up to date."""

from __future__ import annotations

import difflib
import os

import pytest

from tests.harness import schema_dump
from tests.harness.server import URL_VARIABLE


@pytest.mark.parametrize("engine", ["postgres", "sqlite"])
def test_the_dump_is_up_to_date(engine: str) -> None:
    url = os.environ[URL_VARIABLE]
    generated = schema_dump.postgres(url) if engine == "postgres" else schema_dump.sqlite()
    file = schema_dump.FOLDER / f"{engine}.sql"
    committed = file.read_text(encoding="utf-8") if file.exists() else ""
    if generated != committed:
        name = f"docs/schema/{engine}.sql"
        lines = (committed.splitlines(), generated.splitlines())
        difference = "\n".join(difflib.unified_diff(*lines, name, "the sources", lineterm=""))
        hint = f"To regenerate {name}: python -m tests.harness.schema_dump"
        pytest.fail(f"{difference}\n\n{hint}", pytrace=False)


def test_dumps_of_different_postgres_versions_normalize_to_the_same_text() -> None:
    old = """\
-- Dumped from database version 14.9
SET lock_timeout = 0;
CREATE SCHEMA alkstore;
SET default_table_access_method = heap;


-- Name: v
CREATE VIEW alkstore.v AS
 SELECT l.name
   FROM alkstore._lock l
  WHERE (l.expires_at >= ( SELECT alkstore._now() AS _now));
"""
    new = (
        old.replace("SET lock", "SET transaction_timeout = 0;\nSET lock")
        .replace("l.name", "name")
        .replace("l.expires_at", "expires_at")
        + "\\unrestrict abc\n"
    )
    assert schema_dump.normalize(old) == schema_dump.normalize(new)
    assert "SET" not in schema_dump.normalize(old)
    assert "SELECT alkstore._now() AS _now" in schema_dump.normalize(old)
