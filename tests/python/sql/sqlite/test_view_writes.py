"""No write to a public view succeeds without effect."""

import sqlite3
from contextlib import closing

import pytest

import alkstore
from tests.harness.features import use_every_feature

pytestmark = pytest.mark.slow


def test_every_view_refuses_the_writes_that_are_not_calls(sqlite_path):
    alkstore.install(sqlite_path)
    use_every_feature(sqlite_path)
    with closing(sqlite3.connect(sqlite_path)) as db:
        views = db.execute("""
            SELECT v.name, c.name, v.name IN (
              SELECT tbl_name FROM sqlite_schema
              WHERE type = 'trigger' AND name NOT GLOB '*_refused')
            FROM sqlite_schema v, pragma_table_info(v.name) c
            WHERE v.type = 'view' AND v.name GLOB 'alkstore_*' AND c.cid = 0""").fetchall()
        assert len(views) > 90
        for view, column, is_call in views:
            writes = [f"DELETE FROM {view}", f"UPDATE {view} SET {column} = 1"]
            if view == "alkstore_idempotency_keys":  # a DELETE frees keys
                writes[0] = f"INSERT INTO {view} DEFAULT VALUES"
            for write in writes if is_call else [*writes, f"INSERT INTO {view} DEFAULT VALUES"]:
                with pytest.raises(sqlite3.Error, match=f"cannot modify {view} because"):
                    db.execute(write)
