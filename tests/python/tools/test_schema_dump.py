"""The schema dumps in docs/schema do not depend on the version of PostgreSQL."""

from __future__ import annotations

import pytest

from tests.generate import schema_dump

pytestmark = pytest.mark.slow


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
