"""[idle] A call that changes nothing writes nothing, so idle consumers do not wake each other."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg
import pytest

from alkstore._engines.installers import installer
from tests.python.helpers.clock import Clock

pytestmark = pytest.mark.slow

# -- SQLite ---------------------------------------------------------------------------------------


class Watched:
    """A database in which one connection makes the calls and another one looks for writes."""

    def __init__(self, path: Path) -> None:
        self._wal = path.with_name(path.name + "-wal")
        self.caller = sqlite3.connect(path, isolation_level=None)
        self.caller.execute("PRAGMA journal_mode = wal")
        self.caller.executescript(installer("sqlite"))
        self.clock = Clock(str(path))
        self._watcher = sqlite3.connect(path, isolation_level=None)
        self.wrote()

    def wrote(self) -> bool:
        """Whether anything was written since the previous check."""
        before = getattr(self, "_seen", None)
        (data_version,) = self._watcher.execute("PRAGMA data_version").fetchone()
        self._seen = (data_version, self._wal.stat().st_size if self._wal.exists() else 0)
        return self._seen != before

    def call(self, call: str, **arguments: Any) -> list[Any]:
        marks = ", ".join("?" * len(arguments))
        insert = f"INSERT INTO alkstore_{call}({', '.join(arguments)}) VALUES ({marks})"
        return self.caller.execute(f"{insert} RETURNING 1", tuple(arguments.values())).fetchall()

    def close(self) -> None:
        self.caller.close()
        self._watcher.close()


@pytest.fixture
def db(sqlite_path: Path) -> Iterator[Watched]:
    """Has a job in each unclaimable condition, a schedule, a lock and a scheduler leader."""
    with closing(Watched(sqlite_path)) as db:
        db.call("enqueue", queue="q", payload='"held"')
        db.call("enqueue", queue="q", payload='"held, its last attempt"', max_attempts=1)
        db.call("claim", queue="q", worker_id="w", n=2)
        db.call("enqueue", queue="q", payload='"delayed"', delay_s=60)
        db.call("enqueue", queue="q", payload='"expired"', expires_s=1)
        db.call("enqueue", queue="q", payload='"expired, delayed"', delay_s=2, expires_s=1)
        db.call("schedule", name="s", spec="@every 10s", queue="q", payload="1")
        db.call("acquire_lock", name="l", owner="a", ttl_s=60)
        db.call("lead_schedules", owner="a", ttl_s=60)
        db.call("publish", stream="s", payload="1")
        db.call("subscribe", stream="s", consumer="c")
        db.clock.advance(2)
        assert db.wrote()
        yield db


def test_sqlite_empty_claims_write_only_to_clear_old_results_and_move_expired_jobs(
    db: Watched,
) -> None:
    claims = []
    for queue, n in (("empty", 1), ("q", None), ("q", 1), ("q", 9), ("q", 0), ("q", -1)):
        db.call("claim", queue=queue, worker_id="w", n=n)
        claims.append(db.wrote())
    assert claims == [True, True, False, False, False, False]


def test_sqlite_an_empty_sweep_writes_only_to_clear_the_previous_result(db: Watched) -> None:
    sweeps = []
    for queue in ("empty", "q", "q", "q"):
        db.call("sweep_expired", queue=queue)
        sweeps.append(db.wrote())
    assert sweeps == [False, True, True, False]


def test_sqlite_an_empty_firing_writes_only_to_clear_the_previous_result(db: Watched) -> None:
    db.clock.advance(10)
    assert db.wrote()
    firings = []
    for name in (None, None, None, "s", "none"):
        db.call("fire_schedules", name=name)
        firings.append(db.wrote())
    assert firings == [True, True, False, False, False]


def test_sqlite_a_call_that_does_not_apply_writes_nothing(db: Watched) -> None:
    stale = {"queue": "q", "job_id": 1, "attempt": 2}
    for call, arguments in (
        *((call, stale) for call in ("ack", "ack_batch", "retry", "release", "fail", "heartbeat")),
        ("ack_batch", {"queue": "q", "job_id": 99}),
        ("cancel", {"queue": "q", "job_id": 99}),
        ("unschedule", {"name": "none"}),
        ("acquire_lock", {"name": "l", "owner": "b", "ttl_s": 60}),
        ("renew_lock", {"name": "l", "owner": "b", "ttl_s": 60}),
        ("release_lock", {"name": "l", "owner": "b"}),
        ("lead_schedules", {"owner": "b", "ttl_s": 60}),
        ("resign_schedules", {"owner": "b"}),
        ("subscribe", {"stream": "s", "consumer": "c"}),
        ("unsubscribe", {"stream": "s", "consumer": "d"}),
        ("save_offset", {"stream": "s", "consumer": "c", "event_offset": 1, "after": 1}),
    ):
        assert db.call(call, **arguments) == [], call
        assert not db.wrote(), call
    db.call("schedule", name="s", spec="@every 10s", queue="q", payload="1")
    db.call("trim_stream", stream="s")
    assert not db.wrote()


def test_sqlite_a_refused_argument_writes_nothing(db: Watched) -> None:
    held = {"queue": "q", "job_id": 1, "attempt": 1}
    for call, arguments in (
        ("enqueue", {"queue": "q", "payload": "{"}),
        ("enqueue", {"queue": "q", "payload": "1", "delay_s": -1}),
        ("enqueue", {"job_id": -1, "queue": "q", "payload": "1"}),
        ("claim", {"queue": "q", "worker_id": "w", "n": "x"}),
        ("ack", held | {"queue": ""}),
        ("retry", held | {"delay_s": -1}),
        ("heartbeat", held | {"extend_s": 0}),
        ("cancel", {"queue": "__alkstore_q", "job_id": 1}),
        ("sweep_expired", {"queue": ""}),
    ):
        with pytest.raises(sqlite3.IntegrityError, match=r"^AK00"):
            db.call(call, **arguments)
        assert not db.wrote(), call


def test_sqlite_reads_write_nothing(db: Watched) -> None:
    views = "jobs, dead_jobs, queue_stats, next_due, claimed, claimed_json, swept, version"
    views += ", events, unread, streams, consumers, trimmed, messages"
    for view in views.split(", "):
        db.caller.execute(f"SELECT * FROM alkstore_{view}").fetchall()
        assert not db.wrote(), view


# -- PostgreSQL -----------------------------------------------------------------------------------


def test_postgresql_calls_that_change_nothing_take_no_transaction_id(pg_url: str) -> None:
    clock = Clock(pg_url)
    with psycopg.connect(pg_url, autocommit=True) as session:

        def writes(*calls: str) -> bool:
            with session.transaction():
                for call in calls:
                    session.execute(f"SELECT alkstore.{call}".encode())
                ((xid,),) = session.execute("SELECT pg_current_xact_id_if_assigned()")
            return xid is not None

        assert writes("enqueue('q', '\"held\"')")
        assert writes("enqueue('q', '\"its last attempt\"', max_attempts => 1)")
        assert writes("claim('q', 'w', 2)")
        assert writes("enqueue('q', '\"delayed\"', delay_s => 60)")
        assert writes("enqueue('q', '\"expired\"', expires_s => 1)")
        late = "enqueue('q', '\"late\"', delay_s => 2, expires_s => 1) FROM generate_series(1, 150)"
        assert writes(late)
        assert writes("schedule('s', '@every 10s', 'q', '1')")
        assert writes("acquire_lock('l', 'a', 60)")
        assert writes("lead_schedules('a', 60)")
        clock.advance(2)

        claims = ["claim('q', 'w')", "claim('q', 'w', 9)", "claim('q', 'w', 0)", "claim('no', 'w')"]
        assert not writes(*claims)
        assert writes("enqueue('q', '1')")
        assert writes(claims[0])
        for call in (
            *claims,
            *("next_due('q')", "get_job('q', 1)", "wake_channel('q')", "mute('q')", "version()"),
            *("sweep_expired('no')", "fire_schedules()", "fire_schedules('s')"),
            *("unschedule('none')", "acquire_lock('l', 'b', 60)", "renew_lock('l', 'b', 60)"),
            *("release_lock('l', 'b')", "lead_schedules('b', 60)", "resign_schedules('b')"),
        ):
            assert not writes(call), call
        for call in ("sweep_expired('q')", "fire_schedules()"):
            clock.advance(10)
            assert writes(call)
            assert not writes(call), call
