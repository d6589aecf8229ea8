"""[sequences] Moving a database by logical replication, with and without the documented step."""

import re
from collections.abc import Iterator
from contextlib import closing

import psycopg
import pytest

import alkstore
from tests.harness.server import Server
from tests.python.helpers.doctor import DoctorDatabase
from tests.python.helpers.manual import ROOT
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

BEFORE = """
    SELECT alkstore.enqueue('q', '"dies"');
    SELECT alkstore.claim('q', 'w');
    SELECT alkstore.fail('q', 1, 1);
    SELECT alkstore.enqueue('later', '{}', unique_key => 'a', delay_s => 3600);
    SELECT alkstore.set_limit('later', concurrency => 2, rate => 10);
    SELECT alkstore.subscribe('s', 'billing'), alkstore.publish_batch('s', '[1, 2, 3]')"""
BEHIND = "SELECT severity, subject, remedy FROM alkstore.doctor WHERE finding = 'sequence behind'"


@pytest.fixture(scope="module")
def moved() -> Iterator[tuple[DoctorDatabase, DoctorDatabase]]:
    """The old and the new database, after the subscription has ended."""
    settings = {
        "wal_level": "logical",
        "wal_retrieve_retry_interval": "10ms",
        "max_sync_workers_per_subscription": "3",
        "synchronous_commit": "on",
    }
    with Server(settings=settings) as server:
        old, new = DoctorDatabase(server), DoctorDatabase(server)
        old.run(BEFORE)
        old.run("SELECT alkstore.save_offset('s', 'billing', 3)")  # event 3 is still unread
        old.run("CREATE PUBLICATION move FOR ALL TABLES")
        # Within one server CREATE SUBSCRIPTION would wait for itself while it makes the slot.
        old.run("SELECT pg_create_logical_replication_slot('move', 'pgoutput')")
        new.run(f"""
            CREATE SUBSCRIPTION move CONNECTION '{old.url}' PUBLICATION move
            WITH (create_slot = false)""")
        until(lambda: not new.run("SELECT 1 FROM pg_subscription_rel WHERE srsubstate < 'r'"))
        new.run("DROP SUBSCRIPTION move")
        with old.db, new.db:
            yield old, new


@pytest.fixture
def old(moved: tuple[DoctorDatabase, DoctorDatabase]) -> DoctorDatabase:
    return moved[0]


@pytest.fixture
def new(moved: tuple[DoctorDatabase, DoctorDatabase], request: pytest.FixtureRequest) -> str:
    """The URL of a copy of the new database, for one test."""
    _, new = moved
    new.run(f"CREATE DATABASE {request.node.name} TEMPLATE {new.name}")
    return new.server.database_url(request.node.name)


def test_doctor_shows_a_viewer_the_fix(new: str) -> None:
    with (
        closing(Roles(new)) as roles,
        psycopg.connect(roles.create("viewer"), autocommit=True) as viewer,
    ):
        findings = viewer.execute(BEHIND).fetchall()
        assert [finding[:2] for finding in findings] == [
            ("critical", "_event_batch_id_seq"),
            ("critical", "_job_id_seq"),
            ("critical", "_place_event_offset_seq"),
        ]
        for *_, remedy in findings:
            roles.owner.execute(remedy)
        assert viewer.execute(BEHIND).fetchall() == []


def test_without_the_step_no_event_is_lost(new: str) -> None:
    with alkstore.open(new) as store:
        stream = store.stream("s")
        assert [event.payload for event in stream.read("billing")] == [3]
        stream.publish_batch([4, 5])
        assert stream.trim_to() == 2
        assert [event.payload for event in stream.read("billing")] == [3, 4, 5]
        assert store.queue("q").enqueue({}, unique_key="b") == 1_000_003


def test_the_documented_step_advances_the_sequences(old: DoctorDatabase, new: str) -> None:
    page = (ROOT / "docs/operations/backups.md").read_text()
    [query] = re.findall(r"```sql\n([^`]*FROM pg_sequences[^`]*)```", page)
    with psycopg.connect(new, autocommit=True) as connection:
        for (statement,) in old.run(query):
            connection.execute(statement)
        assert connection.execute(BEHIND).fetchall() == []
        [(job_id,)] = connection.execute("SELECT alkstore.enqueue('q', '1')")
        assert job_id > 100_000_000  # [restored-ids]


def test_limits_are_replicated(new: str) -> None:
    with alkstore.open(new) as store:
        assert store.queue("later").get_limit() == (2, 10, 1)
