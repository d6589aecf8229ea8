"""Drivers that give PostgreSQL and SQLite the same Python interface, using raw SQL.

Both return timestamps as Unix seconds, and jobs as tuples with the columns of the `jobs` view.
"""

import json
import sqlite3
from collections.abc import Callable, Sequence
from functools import partialmethod
from typing import Any, Self

import psycopg

from tests.model import streams
from tests.model.history import Record
from tests.model.job import CONDITIONS, Batch
from tests.model.status import Status

CLAIM_COLUMNS = [
    "job_id", "queue", "payload", "attempt", "claim_expires_at", "priority", "max_attempts",
    "worker_id", "claimed_at", "run_at", "expires_at", "created_at", "alone",
    "serial_key", "counted_attempt", "limited",
]  # fmt: skip
JOB_COLUMNS = [
    "job_id", "queue", "state", "payload", "priority", "attempts", "max_attempts",
    "visibility_timeout_s", "backoff_base_s", "dead_letter_retention_s", "worker_id", "created_at",
    "run_at", "expires_at", "claimed_at", "claim_expires_at", "retry_error", "last_error",
    "died_at", "released", "condition", "unique_key", "serial_key",
]  # fmt: skip
HISTORY_COLUMNS = list(Record._fields)
BATCH_COLUMNS = list(Batch._fields)
STATUS_COLUMNS = [*Status._fields, "batch_state", *BATCH_COLUMNS[3:8]]
OUTBOX = "__alkstore_outbox_"  # Prefix of the reserved queue that stores an outbox's messages.
STATS = (*CONDITIONS, "paused")
TOTALS_COLUMNS = ["queue", *CONDITIONS, "oldest_ready_at", "paused", "tenants"]
TENANT_COLUMNS = ["queue", "tenant", "tenant_queue", *CONDITIONS, "oldest_ready_at", "paused"]
_NAMES = ["job_id", "queue", "tenant", "task", "full_queue", "payload", "worker_id", "run_at"]
# The compared columns of each view <kind>_job_details.
DETAIL_COLUMNS = {
    "live": [*_NAMES, "state", "attempts", "claim_expires_at", "unique_key", "serial_key"],
    "dead": [*_NAMES, "attempts", "last_error", "died_at", "unique_key", "serial_key"],
    "finished": [*_NAMES, "outcome", "attempt", "ended_at"],
}

Row = tuple[Any, ...]
# A job ID, an attempt, and the outcome, error and delay_s to settle that claim with.
Outcome = tuple[int, int, str | None, str | None, int | None]
# All jobs, the requested job, queue statistics, and each queue's next due time.
Snapshot = tuple[list[Row], list[Row], list[Row], list[int | None]]


class Driver:
    kind = "queue"

    @property
    def outbox(self) -> Self:
        """A copy of this driver whose calls address outboxes instead of queues."""
        clone = object.__new__(type(self))
        vars(clone).update(vars(self), kind="outbox")
        return clone


def dispatch(driver: Any, queue: str, call: str, *arguments: Any) -> Any:
    """Call a driver method on a queue, or on an outbox if `queue` has the reserved prefix."""
    if queue.startswith(OUTBOX):
        driver, queue = driver.outbox, queue.removeprefix(OUTBOX)
    return getattr(driver, call)(queue, *arguments)


class Postgres(Driver, streams.Postgres):
    """The raw SQL driver for PostgreSQL."""

    # A job blocked by its serial_key is reported as ready until a claim reaches it.
    blocks_lazily = True

    FROZEN_CLOCK = """
        CREATE TABLE test_clock (now timestamptz NOT NULL);
        INSERT INTO test_clock VALUES (now());
        CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz
        LANGUAGE plpgsql VOLATILE SET jit = off  -- many calls disable sequential scans
        AS 'BEGIN RETURN (SELECT now FROM public.test_clock); END'"""

    def __init__(self, url: str, **parameters: Any) -> None:
        self.connection = psycopg.connect(url, autocommit=True, **parameters)
        self.connection.prepared_max = 1000
        self.connection.execute("SET alkstore.notify = off")

    def close(self) -> None:
        self.connection.close()

    def script(self, text: str) -> None:
        self.connection.execute(text.encode())

    def run(self, sql: str, *values: Any) -> list[Row]:
        cursor = self.connection.execute(sql.encode(), values, prepare=True)
        return [] if cursor.rownumber is None else cursor.fetchall()

    def reset(self) -> None:
        self.run("DELETE FROM alkstore._job")
        self.run("DELETE FROM alkstore._dead_job")
        self.run("DELETE FROM alkstore._schedule")
        self.run("DELETE FROM alkstore._schedule_detail")
        self.run("DELETE FROM alkstore._planned_run")
        self.run("DELETE FROM alkstore._paused_queue")
        self.run("DELETE FROM alkstore._queue_limit")
        self.run("DELETE FROM alkstore._queue_setting")
        self.run("DELETE FROM alkstore._attempt")
        self.run("DELETE FROM alkstore._keyed_job")
        self.run("DELETE FROM alkstore._child")
        self.run("DELETE FROM alkstore._batch")
        self.run("DELETE FROM alkstore._batch_tally")
        self.run("DELETE FROM alkstore._ended_batch")
        self.run("DELETE FROM alkstore._status")
        self.run("DELETE FROM alkstore._receipt")
        self.run("DELETE FROM alkstore._idempotency_key")
        self.run("DELETE FROM alkstore._deletion_scan")
        self.run("DELETE FROM alkstore._event")
        self.run("DELETE FROM alkstore._place")
        self.run("DELETE FROM alkstore._consumer")
        self.run("SELECT set_config('alkstore._claim_mark', '', false)")

    def set_now(self, now: int) -> None:
        self.run("UPDATE test_clock SET now = to_timestamp(%s)", now)

    def error_code(self, call: Callable[[], Any]) -> str | None:
        """Run `call` and return the code of its error, or None if it succeeds."""
        try:
            with self.connection.transaction():
                call()
        except psycopg.Error as error:
            return error.sqlstate
        return None

    def _function(self, name: str) -> str:
        return f"alkstore.{'outbox_' if self.kind == 'outbox' else ''}{name}"

    def enqueue(self, queue: str, payload: str, options: dict[str, Any]) -> int | None:
        names = ", ".join(self._option(name) for name in options)
        sql = f"SELECT {self._function('enqueue')}(%s::text, %s::text, {names})"
        id: int | None = self.run(sql, queue, payload, *options.values())[0][0]
        return id

    def enqueue_batch(self, queue: str, payloads: list[str], options: dict[str, Any]) -> list[int]:
        names = ", ".join(self._option(name) for name in options)
        sql = f"SELECT alkstore.enqueue_batch(%s::text, %s::text, {names})"
        array = f"[{','.join(payloads)}]"
        return [id for (id,) in self.run(sql, queue, array, *options.values())]

    @staticmethod
    def _option(name: str) -> str:
        if name == "run_at":
            return "run_at => to_timestamp(%s)"
        return f"{name} => %s::{'text' if name.endswith('_key') else 'bigint'}"

    def claim(self, queue: str, worker_id: str, n: int | None) -> list[Row]:
        claim = self._function("claim")
        sql = f"SELECT {_as_numbers(CLAIM_COLUMNS)} FROM {claim}(%s, %s, %s::bigint)"
        return self.run(sql, queue, worker_id, n)

    def claim_job(self, queue: str, id: int, worker_id: str) -> list[Row]:
        sql = f"SELECT {_as_numbers(CLAIM_COLUMNS)} FROM alkstore.claim_job(%s, %s::bigint, %s)"
        return self.run(sql, queue, id, worker_id)

    def claim_with_capacity(
        self, queue: str, *arguments: Any, call: str = "claim_with_capacity"
    ) -> tuple[list[Row], str | None]:
        sql = (
            f"SELECT {_as_numbers(CLAIM_COLUMNS)}, stopped_by "
            f"FROM {self._function(call)}"
            "(%s, %s, %s::bigint, %s::bigint, %s::boolean, %s::text, %s::bigint"
            f"{', %s::boolean' if call == 'claim_next' else ''})"
        )
        rows = self.run(sql, queue, *arguments)
        stopped_by = None
        if rows and rows[-1][0] is None:
            stopped_by = rows.pop()[-1]
            assert stopped_by is not None, "the last row has neither a job nor a reason"
        assert [row[-1] for row in rows] == [None] * len(rows)
        return [row[:-1] for row in rows], stopped_by

    claim_with_key_prefetch = partialmethod(claim_with_capacity, call="claim_with_key_prefetch")
    claim_next = partialmethod(claim_with_capacity, call="claim_next")

    def ack_jobs(self, claims: list[Row]) -> list[bool]:
        call = "alkstore.ack_jobs(%s::text[], %s::bigint[], %s::bigint[])"
        rows = self.run(f"SELECT result FROM {call}", *map(list, zip(*claims, strict=True)))
        return [result == "accepted" for (result,) in rows]

    def find_claims(self, queue: str, instance: str, request: int, peek: bool | None) -> list[Row]:
        find_claims = "alkstore.find_claims(%s, %s, %s::bigint, %s::boolean)"
        sql = f"SELECT {_as_numbers(CLAIM_COLUMNS)} FROM {find_claims}"
        return self.run(sql, queue, instance, request, peek)

    def settle_batch(self, queue: str, outcomes: list[Outcome]) -> list[str]:
        sql = (
            "SELECT * FROM alkstore.settle_batch("
            "%s, %s::bigint[], %s::bigint[], %s::text[], %s::text[], %s::bigint[])"
        )
        # An array of NULLs is omitted, which takes the faster path.
        columns = zip(*outcomes, strict=True)
        rows = self.run(sql, queue, *(None if set(c) == {None} else list(c) for c in columns))
        assert [row[:2] for row in rows] == [outcome[:2] for outcome in outcomes]
        return [result for _, _, result in rows]

    def settle(self, call: str, queue: str, id: int, attempt: int | None, *more: Any) -> bool:
        if call == "ack_with_results":
            arrays = "%s::bigint[], %s::bigint[], %s::text[], %s::text[]"
            sql = f"SELECT result FROM alkstore.ack_with_results(%s, {arrays})"
            return self.run(sql, queue, *([v] for v in (id, attempt, *more))) == [("accepted",)]
        marks = "".join(", %s::text" if isinstance(value, str) else ", %s" for value in more)
        sql = f"SELECT alkstore.{call}(%s::text, %s::bigint, %s::bigint{marks})"
        return bool(self.run(sql, queue, id, attempt, *more)[0][0])

    def ack_batch(self, queue: str, ids: list[int], attempts: list[int | None]) -> int:
        sql = "SELECT alkstore.ack_batch(%s, %s::bigint[], %s::bigint[])"
        return int(self.run(sql, queue, ids, attempts)[0][0])

    def end_claims(self, *arguments: Any) -> bool:
        sql = "SELECT alkstore.end_claims(%s, %s, %s::bigint, %s::bigint)"
        return bool(self.run(sql, *arguments)[0][0])

    def recover_claims(self, arguments: Row, except_ids: list[int]) -> bool:
        sql = "SELECT alkstore.recover_claims(%s, %s, %s::bigint, %s::bigint, %s::bigint[])"
        return bool(self.run(sql, *arguments, except_ids)[0][0])

    def cancel(self, queue: str, id: int) -> bool:
        sql = f"SELECT {self._function('cancel')}(%s, %s::bigint)"
        return bool(self.run(sql, queue, id)[0][0])

    def sweep_expired(self, queue: str) -> Row:
        sql = f"SELECT expired, pruned FROM {self._function('sweep_expired')}(%s)"
        return self.run(sql, queue)[0]

    def revive_or_discard(self, call: str, queue: str, id: int) -> bool:
        return bool(self.run(f"SELECT alkstore.{call}(%s, %s::bigint)", queue, id)[0][0])

    def set_paused(self, call: str, queue: str) -> bool:
        """Pause or resume a queue, depending on `call`."""
        return bool(self.run(f"SELECT alkstore.{call}(%s)", queue)[0][0])

    def set_limit(self, queue: str, *settings: int | None) -> bool:
        sql = "SELECT alkstore.set_limit(%s, %s::bigint, %s::bigint, %s::bigint)"
        return bool(self.run(sql, queue, *settings)[0][0])

    def limits(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore.limits"))

    def limit_usage(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore.limit_usage"))

    def set_shared_limit(self, queue: str, *settings: int | None) -> bool:
        sql = "SELECT alkstore.set_shared_limit(%s, %s::bigint, %s::bigint, %s::bigint)"
        return bool(self.run(sql, queue, *settings)[0][0])

    def shared_limits(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore.shared_limits"))

    def erase_tenant(self, tenant: str, n: int | None) -> Row:
        return self.run("SELECT * FROM alkstore.erase_tenant(%s, %s::bigint)", tenant, n)[0]

    def purge_history(self, queue: str, older_than_s: int, n: int | None) -> Row:
        sql = "SELECT * FROM alkstore.purge_history(%s, %s::bigint, %s::bigint)"
        return self.run(sql, queue, older_than_s, n)[0]

    def job_details(self, kind: str, queue: str | None) -> list[Row]:
        sql = f"SELECT {_as_numbers(DETAIL_COLUMNS[kind])} FROM alkstore.{kind}_job_details"
        return self.run(f"{sql} WHERE queue = %s", queue) if queue else self.run(sql)

    def active_tenants(self, queue: str, after: str | None, n: int | None) -> list[str]:
        sql = "SELECT * FROM alkstore.active_tenants(%s, %s, %s::bigint)"
        return [name for (name,) in self.run(sql, queue, after, n)]

    def tenant_views(self) -> tuple[list[Row], list[Row]]:
        totals = self.run(f"SELECT {_as_numbers(TOTALS_COLUMNS)} FROM alkstore.queue_totals")
        tenants = self.run(f"SELECT {_as_numbers(TENANT_COLUMNS)} FROM alkstore.tenant_stats")
        return sorted(totals), sorted(tenants)

    def sweep_batch(self, queue: str, n: int) -> Row:
        sql = f"SELECT expired, pruned FROM {self._function('sweep_expired')}(%s, %s::bigint)"
        return self.run(sql, queue, n)[0]

    def reschedule(self, queue: str, id: int, *values: int | None) -> bool:
        sql = "SELECT alkstore.reschedule(%s, %s::bigint, %s::bigint, to_timestamp(%s), %s::bigint)"
        return bool(self.run(sql, queue, id, *values)[0][0])

    def replace_job(self, queue: str, key: str, payload: str, *delays: int | None) -> bool:
        sql = "SELECT alkstore.replace_job(%s, %s, %s::text, %s::bigint, %s::bigint)"
        return bool(self.run(sql, queue, key, payload, *delays)[0][0])

    def set_payload(self, queue: str, id: int, payload: str) -> bool:
        sql = "SELECT alkstore.set_payload(%s, %s::bigint, %s::text)"
        return bool(self.run(sql, queue, id, payload)[0][0])

    def idempotency_key(self, queue: str, key: str) -> list[Row]:
        columns = "job_id, extract(epoch FROM expires_at)::bigint"
        return self.run(f"SELECT {columns} FROM alkstore.get_idempotency_key(%s, %s)", queue, key)

    def enqueue_once(self, queue: str, key: str, payload: str, options: dict[str, Any]) -> Row:
        names = ", ".join(map(self._option, options))
        sql = f"SELECT * FROM alkstore.enqueue_once(%s, %s, %s::text, {names})"
        return self.run(sql, queue, key, payload, *options.values())[0]

    def debounce(self, queue: str, payload: str, options: dict[str, Any]) -> Any:
        names = ", ".join(map(self._option, options))
        sql = f"SELECT alkstore.debounce(%s, payload => %s::text, {names})"
        return self.run(sql, queue, payload, *options.values())[0][0]

    def add_children(
        self, queue: str, id: int, child_queue: str, ids: list[int | None], always: bool
    ) -> bool:
        sql = "SELECT alkstore.add_children(%s, %s::bigint, %s, %s::bigint[], %s)"
        return bool(self.run(sql, queue, id, child_queue, ids, always)[0][0])

    def child_jobs(self) -> list[Row]:
        return self.run("SELECT * FROM alkstore.child_jobs")

    def cancel_batch(self, queue: str, id: int, n: int | None) -> Row:
        sql = "SELECT * FROM alkstore.cancel_batch(%s, %s::bigint, %s::bigint)"
        return self.run(sql, queue, id, n)[0]

    def batches(self) -> list[Row]:
        return self.run(f"SELECT {_as_numbers(BATCH_COLUMNS)} FROM alkstore.batches")

    def get_batch(self, queue: str, id: int) -> list[Row]:
        sql = f"SELECT {_as_numbers(BATCH_COLUMNS)} FROM alkstore.get_batch(%s, %s::bigint)"
        return self.run(sql, queue, id)

    def get_parent(self, queue: str, id: int) -> list[Row]:
        sql = "SELECT parent_id, parent_queue, state FROM alkstore.get_parent(%s, %s::bigint)"
        return self.run(sql, queue, id)

    def set_history(self, queue: str, keep_s: int | None) -> bool:
        return bool(self.run("SELECT alkstore.set_history(%s, %s::bigint)", queue, keep_s)[0][0])

    def set_dead_notice(self, queue: str, notice_queue: str | None) -> bool:
        return bool(self.run("SELECT alkstore.set_dead_notice(%s, %s)", queue, notice_queue)[0][0])

    def queue_settings(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore.queue_settings"))

    def history(self) -> list[Row]:
        return self.run(f"SELECT {_as_numbers(HISTORY_COLUMNS)} FROM alkstore.job_history")

    def statuses(self, queue: str | None, ids: list[int]) -> list[Row]:
        source = "unnest(%s::bigint[]) id, alkstore.get_status(%s::text, id)"
        rows = self.run(f"SELECT {_as_numbers(STATUS_COLUMNS)} FROM {source}", ids, queue)
        assert [row[0] for row in rows] == ids
        return [row for row in rows if set(row[1:]) != {"unknown", None}]

    def get_child_results(self, queue: str, id: int) -> list[Row]:
        sql = "SELECT job_id, queue, result::text, result_error"
        return self.run(f"{sql} FROM alkstore.get_child_results(%s, %s::bigint)", queue, id)

    def is_notice(self, queue: str, id: int) -> bool:
        return bool(self.run("SELECT alkstore.is_notice(%s, %s::bigint)", queue, id)[0][0])

    def get_history(self, queue: str, id: int) -> list[Row]:
        sql = f"SELECT {_as_numbers(HISTORY_COLUMNS)} FROM alkstore.get_history(%s, %s::bigint)"
        return self.run(sql, queue, id)

    def jobs(self) -> list[Row]:
        return self.run(f"SELECT {_as_numbers(JOB_COLUMNS)} FROM alkstore.jobs ORDER BY job_id")

    def get_job(self, queue: str, id: int) -> list[Row]:
        get_job = self._function("get_job")
        sql = f"SELECT {_as_numbers(JOB_COLUMNS)} FROM {get_job}(%s, %s::bigint)"
        return self.run(sql, queue, id)

    def snapshot(self, queue: str, id: int, queues: Sequence[str]) -> Snapshot:
        jobs = f"json_agg(json_build_array({_as_numbers(JOB_COLUMNS)})"
        sql = f"""
            SELECT
              (SELECT {jobs} ORDER BY job_id) FROM alkstore.jobs),
              (SELECT {jobs}) FROM {self._function("get_job")}(%s, %s::bigint)),
              (SELECT json_agg(json_build_array(queue, {", ".join(STATS)}))
               FROM alkstore.queue_stats),
              (SELECT json_agg(extract(epoch FROM alkstore.next_due(q))::bigint ORDER BY position)
               FROM unnest(%s::text[]) WITH ORDINALITY u (q, position))"""
        [(all_jobs, job_rows, stats, due)] = self.run(sql, queue, id, list(queues))
        return _rows(all_jobs), _rows(job_rows), _rows(stats), due

    def set_run_at(self, id: int, run_at: int) -> None:
        """Overwrite a job's run_at, to align the backoffs that the engines draw independently."""
        sql = (
            "UPDATE alkstore._job SET run_at = at, ready = at <= alkstore._now(), "
            "due_at = CASE WHEN at > alkstore._now() THEN at ELSE '-infinity' END "
            "FROM (SELECT to_timestamp(%s) AS at) drawn WHERE id = %s"
        )
        self.run(sql, run_at, id)


class Sqlite(Driver, streams.Sqlite):
    """The raw SQL driver for SQLite."""

    blocks_lazily = False

    DELETED = "(SELECT deleted FROM alkstore_deleted), (SELECT done FROM alkstore_deleted)"
    FROZEN_CLOCK = """
        CREATE TABLE test_clock (now INTEGER NOT NULL);
        INSERT INTO test_clock VALUES (0);
        DROP VIEW __alkstore_clock;
        CREATE VIEW __alkstore_clock(now) AS SELECT now FROM test_clock"""

    def __init__(self, path: str, **parameters: Any) -> None:
        # Preparing a statement again would compile all of its triggers.
        parameters |= {"cached_statements": 1000}
        self.connection = sqlite3.connect(path, isolation_level=None, **parameters)

    def close(self) -> None:
        self.connection.close()

    def script(self, text: str) -> None:
        self.connection.executescript(text)

    def run(self, sql: str, *values: Any) -> list[Row]:
        rows: list[Row] = self.connection.execute(sql, values).fetchall()
        return rows

    def reset(self) -> None:
        jobs = ("job_2", "dead_job", "payload", "schedule_2", "paused_queue", "queue_limit", "key")
        others = ("schedule_detail", "planned_run", "receipt", "queue_setting", "attempt")
        batches = ("child", "batch", "ended_batch")
        tenants = ("inherited_limit", "sweep_mark", "deletion_scan", "idempotency_key_2")
        for table in (*jobs, *others, *batches, *tenants, "status", "event", "consumer"):
            self.run(f"DELETE FROM __alkstore_{table}")

    def set_now(self, now: int) -> None:
        self.run("UPDATE test_clock SET now = ?", now)

    def error_code(self, call: Callable[[], Any]) -> str | None:
        """Run `call` and return the code of its error, or None if it succeeds."""
        try:
            call()
        except sqlite3.Error as error:
            return str(error).split()[0]
        return None

    def enqueue(self, queue: str, payload: str, options: dict[str, Any]) -> int | None:
        return next(iter(self.enqueue_batch(queue, [payload], options)), None)

    def enqueue_batch(self, queue: str, payloads: list[str], options: dict[str, Any]) -> list[int]:
        if not payloads:
            return []
        row = f"(?, ?{', ?' * len(options)})"
        sql = (
            f"INSERT INTO alkstore_enqueue({self.kind}, payload, {', '.join(options)}) "
            f"VALUES {', '.join([row] * len(payloads))} RETURNING job_id"
        )
        values = [v for payload in payloads for v in (queue, payload, *options.values())]
        return [id for (id,) in self.run(sql, *values)]

    def claim(self, queue: str, worker_id: str, n: int | None) -> list[Row]:
        sql = (
            f"INSERT INTO alkstore_claim({self.kind}, worker_id, n) VALUES (?, ?, ?) "
            "RETURNING (SELECT jobs FROM alkstore_claimed_json)"
        )
        return _claimed_rows(self.run(sql, queue, worker_id, n)[0][0])

    def claim_job(self, queue: str, id: int, worker_id: str) -> list[Row]:
        sql = (
            "INSERT INTO alkstore_claim_job(queue, job_id, worker_id) VALUES (?, ?, ?) "
            "RETURNING (SELECT jobs FROM alkstore_claimed_json)"
        )
        return _claimed_rows(self.run(sql, queue, id, worker_id)[0][0])

    def claim_with_capacity(
        self, queue: str, *arguments: Any, call: str = "claim_with_capacity"
    ) -> tuple[list[Row], str | None]:
        sql = f"""
            INSERT INTO alkstore_{call}(
              {self.kind}, worker_id, n, capacity, idle, instance, request
              {", prefetch_keys" if call == "claim_next" else ""})
            VALUES (?{", ?" * len(arguments)})
            RETURNING (SELECT jobs FROM alkstore_claimed_json),
              (SELECT stopped_by FROM alkstore_claim_stop)"""
        [(jobs, stopped_by)] = self.run(sql, queue, *arguments)
        return _claimed_rows(jobs), stopped_by

    claim_with_key_prefetch = partialmethod(claim_with_capacity, call="claim_with_key_prefetch")
    claim_next = partialmethod(claim_with_capacity, call="claim_next")

    def ack_jobs(self, claims: list[Row]) -> list[bool]:
        sql = "INSERT INTO alkstore_settle_batch(queue, job_id, attempt) VALUES (?, ?, ?)"
        return [bool(self.run(f"{sql} RETURNING 1", *claim)) for claim in claims]

    def find_claims(self, queue: str, instance: str, request: int, peek: bool | None) -> list[Row]:
        sql = (
            "INSERT INTO alkstore_find_claims(queue, instance, request, peek) VALUES (?, ?, ?, ?) "
            "RETURNING (SELECT jobs FROM alkstore_claimed_json)"
        )
        return _claimed_rows(self.run(sql, queue, instance, request, peek)[0][0])

    def settle_batch(self, queue: str, outcomes: list[Outcome]) -> list[str]:
        sql = (
            "INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error, delay_s) "
            f"VALUES {', '.join(['(?, ?, ?, ?, ?, ?)'] * len(outcomes))} RETURNING job_id, attempt"
        )
        accepted = self.run(sql, *(value for outcome in outcomes for value in (queue, *outcome)))
        return ["accepted" if outcome[:2] in accepted else "rejected" for outcome in outcomes]

    def settle(self, call: str, queue: str, id: int, attempt: int | None, *more: Any) -> bool:
        columns = {"retry": ", error, delay_s", "fail": ", error", "heartbeat": ", extend_s"}
        columns |= {"set_progress": ", progress", "set_result": ", result, error"}
        columns["ack_with_results"] = columns["set_result"]
        columns["release"] = ", delay_s" if more else ""
        sql = (
            f"INSERT INTO alkstore_{call}(queue, job_id, attempt{columns.get(call, '')}) "
            f"VALUES (?, ?, ?{', ?' * len(more)}) RETURNING job_id"
        )
        return bool(self.run(sql, queue, id, attempt, *more))

    def ack_batch(self, queue: str, ids: list[int], attempts: list[int | None]) -> int:
        sql = (
            "INSERT INTO alkstore_ack_batch(queue, job_id, attempt) "
            "SELECT ?, value ->> 0, value ->> 1 FROM json_each(?) RETURNING job_id"
        )
        return len(self.run(sql, queue, json.dumps(list(zip(ids, attempts, strict=True)))))

    def end_claims(self, *arguments: Any) -> bool:
        sql = "INSERT INTO alkstore_end_claims VALUES (?, ?, ?, ?) RETURNING 1"
        return bool(self.run(sql, *arguments))

    def recover_claims(self, arguments: Row, except_ids: list[int]) -> bool:
        sql = "INSERT INTO alkstore_recover_claims VALUES (?, ?, ?, ?, ?) RETURNING 1"
        return bool(self.run(sql, *arguments, json.dumps(except_ids)))

    def cancel(self, queue: str, id: int) -> bool:
        sql = f"INSERT INTO alkstore_cancel({self.kind}, job_id) VALUES (?, ?) RETURNING job_id"
        return bool(self.run(sql, queue, id))

    def sweep_expired(self, queue: str) -> Row:
        sql = (
            f"INSERT INTO alkstore_sweep_expired({self.kind}) VALUES (?) "
            "RETURNING (SELECT expired FROM alkstore_swept), (SELECT pruned FROM alkstore_swept)"
        )
        return self.run(sql, queue)[0]

    def revive_or_discard(self, call: str, queue: str, id: int) -> bool:
        sql = f"INSERT INTO alkstore_{call}(queue, job_id) VALUES (?, ?) RETURNING job_id"
        return bool(self.run(sql, queue, id))

    def set_paused(self, call: str, queue: str) -> bool:
        """Pause or resume a queue, depending on `call`."""
        return bool(self.run(f"INSERT INTO alkstore_{call}(queue) VALUES (?) RETURNING 1", queue))

    def set_limit(self, queue: str, *settings: int | None) -> bool:
        sql = (
            "INSERT INTO alkstore_set_limit(queue, concurrency, rate, per_s) "
            "VALUES (?, ?, ?, ?) RETURNING queue"
        )
        return bool(self.run(sql, queue, *settings))

    def limits(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore_limits"))

    def limit_usage(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore_limit_usage"))

    def set_shared_limit(self, queue: str, *settings: int | None) -> bool:
        sql = (
            "INSERT INTO alkstore_set_shared_limit(queue, concurrency, rate, per_s) "
            "VALUES (?, ?, ?, ?) RETURNING queue"
        )
        return bool(self.run(sql, queue, *settings))

    def shared_limits(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore_shared_limits"))

    def erase_tenant(self, tenant: str, n: int | None) -> Row:
        sql = f"INSERT INTO alkstore_erase_tenant(tenant, n) VALUES (?, ?) RETURNING {self.DELETED}"
        return self.run(sql, tenant, n)[0]

    def purge_history(self, queue: str, older_than_s: int, n: int | None) -> Row:
        sql = "INSERT INTO alkstore_purge_history(queue, older_than_s, n) VALUES (?, ?, ?)"
        return self.run(f"{sql} RETURNING {self.DELETED}", queue, older_than_s, n)[0]

    def job_details(self, kind: str, queue: str | None) -> list[Row]:
        sql = f"SELECT {', '.join(DETAIL_COLUMNS[kind])} FROM alkstore_{kind}_job_details"
        return self.run(f"{sql} WHERE queue = ?", queue) if queue else self.run(sql)

    def active_tenants(self, queue: str, after: str | None, n: int | None) -> list[str]:
        sql = """
            SELECT tenant_queue FROM alkstore_active_tenants
            WHERE queue = ? AND tenant_queue > ? ORDER BY tenant_queue LIMIT ?"""
        return [name for (name,) in self.run(sql, queue, after or "", n or -1)]

    def tenant_views(self) -> tuple[list[Row], list[Row]]:
        totals = self.run(f"SELECT {', '.join(TOTALS_COLUMNS)} FROM alkstore_queue_totals")
        tenants = self.run(f"SELECT {', '.join(TENANT_COLUMNS)} FROM alkstore_tenant_stats")
        return sorted(totals), sorted(tenants)

    def sweep_batch(self, queue: str, n: int) -> Row:
        sql = (
            f"INSERT INTO alkstore_sweep_expired({self.kind}, n) VALUES (?, ?) "
            "RETURNING (SELECT expired FROM alkstore_swept), (SELECT pruned FROM alkstore_swept)"
        )
        return self.run(sql, queue, n)[0]

    def reschedule(self, queue: str, id: int, *values: int | None) -> bool:
        sql = (
            "INSERT INTO alkstore_reschedule(queue, job_id, delay_s, run_at, priority) "
            "VALUES (?, ?, ?, ?, ?) RETURNING job_id"
        )
        return bool(self.run(sql, queue, id, *values))

    def replace_job(self, queue: str, key: str, payload: str, *delays: int | None) -> bool:
        sql = (
            "INSERT INTO alkstore_replace_job(queue, unique_key, payload, delay_s, max_delay_s) "
            "VALUES (?, ?, ?, ?, ?) RETURNING queue"
        )
        return bool(self.run(sql, queue, key, payload, *delays))

    def set_payload(self, queue: str, id: int, payload: str) -> bool:
        sql = "INSERT INTO alkstore_set_payload VALUES (?, ?, ?) RETURNING job_id"
        return bool(self.run(sql, queue, id, payload))

    def idempotency_key(self, queue: str, key: str) -> list[Row]:
        sql = """
            SELECT job_id, expires_at FROM alkstore_idempotency_keys
            WHERE full_queue = ? AND idempotency_key = ?"""
        return self.run(sql, queue, key)

    def enqueue_once(self, queue: str, key: str, payload: str, options: dict[str, Any]) -> Row:
        sql = f"""
            INSERT INTO alkstore_enqueue_once(queue, idempotency_key, payload, {", ".join(options)})
            VALUES (?, ?, ?{", ?" * len(options)})
            RETURNING (SELECT job_id FROM alkstore_enqueued_once),
              (SELECT added FROM alkstore_enqueued_once)"""
        return self.run(sql, queue, key, payload, *options.values())[0]

    def debounce(self, queue: str, payload: str, options: dict[str, Any]) -> Any:
        sql = f"""
            INSERT INTO alkstore_debounce(queue, payload, {", ".join(options)})
            VALUES (?, ?{", ?" * len(options)}) RETURNING (SELECT job_id FROM alkstore_debounced)"""
        rows = self.run(sql, queue, payload, *options.values())
        return rows[0][0] if rows else None

    def add_children(
        self, queue: str, id: int, child_queue: str, ids: list[int | None], always: bool
    ) -> bool:
        sql = (
            "INSERT INTO alkstore_add_children(queue, job_id, always, child_queue, child_id) "
            "SELECT ?, ?, ?, ?, value FROM json_each(?) RETURNING queue"
        )
        children = (child_queue, json.dumps(ids)) if ids else (None, "[null]")
        return bool(self.run(sql, queue, id, always, *children))

    def child_jobs(self) -> list[Row]:
        return self.run("SELECT * FROM alkstore_child_jobs")

    def cancel_batch(self, queue: str, id: int, n: int | None) -> Row:
        sql = (
            "INSERT INTO alkstore_cancel_batch(queue, job_id, n) VALUES (?, ?, ?) RETURNING "
            "(SELECT cancelled FROM alkstore_cancelled), (SELECT done FROM alkstore_cancelled)"
        )
        return self.run(sql, queue, id, n)[0]

    def batches(self) -> list[Row]:
        return self.run("SELECT * FROM alkstore_batches")

    def get_batch(self, queue: str, id: int) -> list[Row]:
        return self.run("SELECT * FROM alkstore_batches WHERE queue = ? AND job_id = ?", queue, id)

    def get_parent(self, queue: str, id: int) -> list[Row]:
        sql = "SELECT parent_id, parent_queue, state FROM alkstore_parents"
        return self.run(f"{sql} WHERE queue = ? AND job_id = ?", queue, id)

    def set_history(self, queue: str, keep_s: int | None) -> bool:
        sql = "INSERT INTO alkstore_set_history(queue, keep_s) VALUES (?, ?) RETURNING queue"
        return bool(self.run(sql, queue, keep_s))

    def set_dead_notice(self, queue: str, notice_queue: str | None) -> bool:
        sql = "INSERT INTO alkstore_set_dead_notice(queue, notice_queue) VALUES (?, ?) RETURNING 1"
        return bool(self.run(sql, queue, notice_queue))

    def queue_settings(self) -> list[Row]:
        return sorted(self.run("SELECT * FROM alkstore_queue_settings"))

    def history(self) -> list[Row]:
        return self.run("SELECT * FROM alkstore_job_history")

    def statuses(self, queue: str | None, ids: list[int]) -> list[Row]:
        sql = "SELECT * FROM alkstore_status WHERE queue = coalesce(?, queue) AND job_id = ?"
        return [row for id in ids for row in self.run(sql, queue, id)]

    def get_child_results(self, queue: str, id: int) -> list[Row]:
        sql = """
            SELECT job_id, queue, result, result_error FROM alkstore_child_results
            WHERE parent_queue = ? AND parent_id = ? ORDER BY job_id"""
        return self.run(sql, queue, id)

    def is_notice(self, queue: str, id: int) -> bool:
        sql = "SELECT 1 FROM alkstore_notices WHERE queue = ? AND job_id = ?"
        return bool(self.run(sql, queue, id))

    def get_history(self, queue: str, id: int) -> list[Row]:
        sql = "SELECT * FROM alkstore_job_history WHERE queue = ? AND job_id = ? ORDER BY attempt"
        return self.run(sql, queue, id)

    def jobs(self) -> list[Row]:
        return self.run(f"SELECT {', '.join(JOB_COLUMNS)} FROM alkstore_jobs ORDER BY job_id")

    def get_job(self, queue: str, id: int) -> list[Row]:
        sql = f"SELECT {', '.join(JOB_COLUMNS)} FROM alkstore_jobs WHERE queue = ? AND job_id = ?"
        return self.run(sql, OUTBOX + queue if self.kind == "outbox" else queue, id)

    def snapshot(self, queue: str, id: int, queues: Sequence[str]) -> Snapshot:
        stats = self.run(f"SELECT queue, {', '.join(STATS)} FROM alkstore_queue_stats")
        due = {row[0]: row[1] for row in self.run("SELECT * FROM alkstore_next_due")}
        orphans = self.run(
            "SELECT id FROM __alkstore_payload EXCEPT SELECT job_id FROM alkstore_jobs"
        )
        assert not orphans, f"orphaned large payloads: {orphans}"
        return self.jobs(), self.get_job(queue, id), stats, [due.get(q) for q in queues]

    def set_run_at(self, id: int, run_at: int) -> None:
        """Overwrite a job's run_at, to align the backoffs that the engines draw independently."""
        sql = (
            "UPDATE __alkstore_job_2 SET run_at = ?1, ready = ?1 <= now, "
            "due_at = iif(?1 > now, ?1, 0) FROM __alkstore_clock WHERE id = ?2"
        )
        self.run(sql, run_at, id)


def _claimed_rows(jobs: str) -> list[Row]:
    return [tuple(job[column] for column in CLAIM_COLUMNS) for job in json.loads(jobs)]


def _rows(array: list[list[Any]] | None) -> list[Row]:
    return [tuple(row) for row in array or ()]


def _as_numbers(columns: list[str]) -> str:
    casts = {name: f"{name}::text" for name in ("payload", "progress", "result")}
    return ", ".join(
        f"extract(epoch FROM {c})::bigint" if c.endswith("_at") else casts.get(c, c)
        for c in columns
    )
