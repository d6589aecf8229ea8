"""An upgrade names the existing queues that become tenants."""

import sqlite3
from contextlib import closing

import psycopg
import pytest

from alkstore._engines.installers import installer
from alkstore.cli.main import main
from tests.harness import releases
from tests.harness.features import use_every_feature

QUEUES = ["emails", *(f"emails/tenant={n}" for n in range(10, 32))]
LAST = "'emails/tenant=29' and 2 more"

pytestmark = [
    pytest.mark.slow,
    pytest.mark.parametrize(("version", "warns"), [("0.8.1", True), ("0.12.0", False)]),
]


def test_on_sqlite(tmp_path, capsys, version, warns):
    with closing(sqlite3.connect(path := tmp_path / "old.db")) as db, db:
        db.executescript(releases.installer(version, "sqlite"))
        use_every_feature(path)
        db.executemany("INSERT INTO alkstore_enqueue(queue, payload) VALUES (?, 1)", zip(QUEUES))
    assert main(["install", str(path)]) == 0
    assert (LAST in capsys.readouterr().out) == warns


def test_on_postgres(empty_pg_url, capsys, version, warns):
    notices = []
    with psycopg.connect(empty_pg_url, autocommit=True) as db:
        db.execute(releases.installer(version, "postgres").encode())
        use_every_feature(empty_pg_url)
        db.execute("SELECT alkstore.enqueue(q, '1') FROM unnest(%s::text[]) q", [QUEUES])
        db.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        with db.transaction(force_rollback=True):
            db.execute(installer("postgres").encode())
    assert any(LAST in notice for notice in notices) == warns
    assert main(["install", empty_pg_url]) == 0
    assert (LAST in capsys.readouterr().out) == warns
