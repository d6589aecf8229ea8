"""The commands for schedules and locks."""

from datetime import UTC, datetime

import pytest

import alkstore
from alkstore._ops import schedules
from tests.python.helpers.clock import Clock, after
from tests.python.helpers.commands import Command, feed, objects
from tests.python.helpers.tiers import on_sqlite


def test_schedule_creates_and_replaces_a_schedule(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    expected = "schedule digest runs next at 2001-09-09 02:46:40 UTC\n"
    assert command("schedule", "digest", "@every 1h", "q", '{"a":  1}') == (0, expected, "")
    options = ("--priority", "-3", "--expires-s", "90", "--max-attempts", "7", "--json")
    expected = '{"name": "digest", "next_run_at": "2001-09-09T01:46:50Z"}\n'
    assert command("schedule", "digest", "@every 10s", "q", "null", *options) == (0, expected, "")
    clock.advance(10)
    assert len(store.fire_schedules()) == 1
    job = store.queue("q").get_job(1)
    assert job is not None
    assert (job.payload_text, job.priority, job.max_attempts) == ("null", -3, 7)
    assert job.expires_at == after(100)


def test_schedule_accepts_a_start_time_and_keys(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    options = ("--start-at", "2001-09-01T03:00", "--unique-key", "u", "--serial-key", "s")
    expected = "schedule s runs next at 2001-09-09 03:00:00 UTC\n"
    assert command("schedule", "s", "@every 1d", "q", "1", *options) == (0, expected, "")
    [schedule] = objects(command("schedules", "--json")[1])
    assert (schedule["unique_key"], schedule["serial_key"]) == ("u", "s")


@pytest.mark.slow
@on_sqlite
def test_schedule_reads_the_payload_from_standard_input(
    command: Command, store: alkstore.Store, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    feed(monkeypatch, b"[1,  2]\n")
    assert command("schedule", "s", "@every 1s", "q", "-")[0] == 0
    clock.advance(1)
    store.fire_schedules()
    job = store.queue("q").get_job(1)
    assert job is not None
    assert job.payload_text == "[1,  2]"


@pytest.mark.slow
def test_schedule_rejects_invalid_arguments(command: Command, store: alkstore.Store) -> None:
    for arguments, expected in [
        (("", "@every 1s", "q", "1"), "invalid_name: "),
        (("s", "hourly", "q", "1"), "invalid_spec: "),
        (("s", "@every 1s", "__alkstore_outbox_mail", "1"), "invalid_name: "),
        (("s", "@every 1s", "q", "{"), "invalid_payload: "),
        (("s", "@every 1s", "q", "1", "--max-attempts", "0"), "invalid_option: "),
    ]:
        status, output, error = command("schedule", *arguments)
        assert (status, output) == (1, "")
        assert error.startswith(f"alkstore: {expected}")
    assert command("schedules") == (0, "no schedules\n", "")


@pytest.mark.slow
def test_unschedule_removes_a_schedule_or_exits_with_status_3(
    command: Command, store: alkstore.Store
) -> None:
    store.schedule("s", "@every 1h", "q", 1)
    assert command("unschedule", "s") == (0, "removed schedule s\n", "")
    for more in ((), ("--json",)):
        assert command("unschedule", "s", *more) == (3, "", "alkstore: no schedule named 's'\n")
    store.schedule("s", "@every 1h", "q", 1)
    assert command("unschedule", "s", "--json") == (0, '{"name": "s"}\n', "")


@pytest.mark.slow
def test_schedules_lists_the_schedules_as_a_table_or_json(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    assert command("schedules") == (0, "no schedules\n", "")
    assert command("schedules", "--json") == (0, "", "")
    store.schedule("hourly", "@every 1h", "reports", {"é": "x" * 100}, expires_s=60)
    clock.advance(60)
    store.schedule("digest", "@every 90s", "emails", [])
    assert command("schedules") == (
        0,
        """\
NAME    SPEC        QUEUE    NEXT       LAST  RUNS          ERROR  PAYLOAD
digest  @every 90s  emails   in 1m 30s        2001-09-09 …         []
hourly  @every 1h   reports  in 59m           2001-09-09 …         {"é": "xxxxx…
""",
        "",
    )
    rows = objects(command("schedules", "--json")[1])
    assert [row["name"] for row in rows] == ["digest", "hourly"]
    assert rows[1] == {
        "name": "hourly",
        "spec": "@every 1h",
        "queue": "reports",
        "payload": f'{{"\\u00e9": "{"x" * 100}"}}',
        "priority": 0,
        "max_attempts": 3,
        "expires_s": 60,
        "next_run_at": "2001-09-09T02:46:40Z",
        "last_error": None,
        "created_at": "2001-09-09T01:46:40Z",
        "unique_key": None,
        "serial_key": None,
        "catch_up": "all",
        "job_payload": None,
        "paused": False,
        "last_run_at": None,
        "last_job_id": None,
        "skipped_runs": 0,
        "last_skipped_at": None,
        "last_skip_reason": None,
        "task": None,
        "expression": "@every 1h",
        "zone": None,
        "next_runs": [f"2001-09-09T0{hour}:46:40+00:00" for hour in (2, 3, 4)],
    }


def test_locks_lists_the_held_locks_as_a_table_or_json(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    assert command("locks") == (0, "no locks are held\n", "")
    store.lead_schedules("host-1", 30)
    clock.advance(10)
    store.acquire_lock("nightly", "host-2", 90)
    assert command("locks") == (
        0,
        """\
NAME                  OWNER   ACQUIRED  EXPIRES
__alkstore_scheduler  host-1  10s ago   in 20s
nightly               host-2  now       in 1m 30s
""",
        "",
    )
    assert objects(command("locks", "--json")[1])[1] == {
        "name": "nightly",
        "owner": "host-2",
        "acquired_at": "2001-09-09T01:46:50Z",
        "expires_at": "2001-09-09T01:48:20Z",
    }


@on_sqlite
def test_runs_after_2038_are_listed_on_a_32_bit_system(command, store, monkeypatch) -> None:
    class With32Bits(datetime):
        @classmethod
        def fromtimestamp(cls, seconds, tz=None):
            if seconds >= 2**31:
                raise OverflowError("timestamp out of range for platform time_t")
            return datetime.fromtimestamp(seconds, tz)

    monkeypatch.setattr(schedules, "datetime", With32Bits)
    store.set_schedule("renew", "@every 1h", "q", {}, start_at=datetime(2140, 1, 1, tzinfo=UTC))
    status, output, _ = command("schedules", "--json")
    assert (status, objects(output)[0]["next_run_at"]) == (0, "2140-01-01T00:00:00Z")
    assert schedules.local_time(2**32, "Asia/Tokyo") == "2106-02-07T15:28:16+09:00"
