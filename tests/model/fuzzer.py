"""A fuzzer that calls every SQL operation with valid and invalid arguments.

A call may succeed, raise one of AK001 to AK004, or raise a type error of the engine itself. A call
that fails or reports no effect must change nothing, and no call may store an invalid job or
limit. Values are SQL expressions, so that their types can be wrong too.
"""

import re
import sqlite3
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Any

import psycopg

from tests.model.drivers import JOB_COLUMNS, Postgres, Sqlite
from tests.model.history import Record
from tests.model.job import Batch
from tests.model.schedules import COLUMNS as SCHEDULE_COLUMNS
from tests.model.schedules import NEVER
from tests.model.status import Status
from tests.model.tenants import is_tenant, prefix

NOW = 1_000_000_000

# -- values

# Valid values by argument name. "{n}" stands for the timestamp of n Unix seconds.
VALID_VALUES: dict[str, tuple[str, ...]] = {
    "queue": (
        *("'q'",) * 6, "'other'", "'other'", "'Grüße 日本 😀'", "'q/tenant='", "'q/tenant=t'",
        "'q/tenant=t'", "'q/tenant=t/tenant=é'",
    ),
    "tenant": ("'t'", "'t'", "'t/tenant=é'", "'%'"),
    "older_than_s": ("0", "10", "2147483647"),
    "after": ("NULL", "'q/tenant='", "'q/tenant=t'"),
    "outbox": ("'o'", "NULL"),
    "notice_queue": ("'q'", "'notices'", "NULL"),
    "child_queue": ("'q'", "'q'", "'other'"),
    "child_id": ("8", "11", "12", "12"),
    "child_ids": ("ARRAY[12, 11, 12]", "ARRAY[12]", "ARRAY[8]", "ARRAY[]::bigint[]"),
    "except_ids": ("NULL", "'{2, 9}'", "'[2, 9]'"),  # one syntax for each engine
    "idempotency_key": ("'k'", "'l'"),
    "idempotency_ttl_s": ("1", "2147483647", "NULL"),
    "keep_s": ("1", "2147483647", "NULL"),
    "max_delay_s": ("0", "10", "2147483647"),
    "name": ("'s'", "'l'", "'c'", "'new'"),
    "owner": ("'w'", "'somebody'"),
    "worker_id": ("'w'", "'__alkstore_w'"),
    "spec": ("'@every 1s'", "'@every 90m'", "'@every 24855d'"),
    "payload": ("'{\"a\": 1}'", "'null'", "'[]'", "'\"\\u0000\"'"),
    "payloads": ("'[]'", "'[1, {\"a\": 2}]'"),
    "job_payload": ("'{\"a\": 1}'", "'null'", "NULL"),
    **dict.fromkeys(("progress", "result"), ("'{\"a\": 1}'", "'null'", "NULL")),
    "tasks": (
        "'[]'", """'[{"task": null, "done": 1}, {"task": "", "failed": 2147483647}]'""",
        """'[{"task": "é", "took": {"999999999999999": 2147483647}, "waited_ms": 0}]'""",
    ),
    "catch_up": ("'all'", "'latest'", "'merge'"),
    "job_id": ("1", "2", "2", "2", "3", "4", "5", "6", "7", "8", "9", "10", "10", "11", "13"),
    "attempt": ("1", "1", "2"),
    "error": ("NULL", "''", "'boom'"),
    "n": ("1", "3", "0", "-1", "9223372036854775807"),
    "delay_s": ("0", "2147483647"),
    "concurrency": ("1", "1000", "NULL"),
    "rate": ("1", "1000000", "NULL"),
    "run_at": ("{0}", "{-62135596800}", "{253402300799}"),
    "priority": ("-2147483648", "2147483647"),
    "backoff_base_s": ("0", "2147483647"),
    "dead_letter_retention_s": ("0", "2147483647"),
    "scheduled_for": ("{0}", "{-62135596800}", "{999999999}"),
    "start_at": ("{0}", "{-62135596800}", "{1000000007}", "{253402300799}"),
    **dict.fromkeys(("unique_key", "serial_key"), ("'k'", "'__alkstore_k'", "NULL")),
    "job_ids": ("ARRAY[2, 2, 9]", "ARRAY[]::bigint[]", "ARRAY[2, NULL]"),
    "attempts": ("ARRAY[1, 1, 1]", "NULL", "ARRAY[1, NULL]"),
    "outcome": ("'ack'", "'retry'", "'fail'", "'release'", "'decline'", "'heartbeat'"),
    "outcomes": ("ARRAY['retry', 'release', NULL]", "ARRAY['fail', 'heartbeat']", "NULL"),
    "results": ("ARRAY['1', '[2]', NULL]", "ARRAY['null', NULL]", "NULL"),
    "errors": ("ARRAY['boom', NULL, NULL]", "ARRAY['', NULL]", "NULL"),
    "delays_s": ("ARRAY[0, 2147483647, NULL]", "ARRAY[NULL, NULL]::bigint[]", "NULL"),
    "capacity": ("0", "1", "2147483647"),
    "instance": ("'i'", "'i'", "'__alkstore_i'"),
    "request": ("1", "2", "9223372036854775807"),
    **dict.fromkeys(("idle", "peek", "prefetch_keys", "always"), ("true", "false")),
    **dict.fromkeys(("handlers", "busy", "done", "retried", "failed"), ("0", "8", "2147483647")),
    **dict.fromkeys(("waited", "took"), ("'{0,3}'", "'[0, 3]'")),  # one syntax for each engine
    **dict.fromkeys(
        ("expires_s", "max_attempts", "visibility_timeout_s", "extend_s", "ttl_s", "per_s"),
        ("1", "2147483647"),
    ),
}  # fmt: skip
# The arguments that make a calendar, which are valid only together. "{m,n}" stands for an array of
# timestamps.
CALENDAR_VALUES = {
    "spec": ("'monthly'", "'monthly'", "'0 6 1 * * Europe/Zürich'"),
    "run_times": ("{1000000010,1000000900}", "{253370764799,-62135596800}", "{0,0}"),
    "payloads": ("'[1, {\"a\": 2}]'", "'[null, \"\\u0000\"]'", "NULL"),
}
NUMERIC = (
    "_s$|^(n$|priority|job|handlers|busy|done|retried|failed|concurrency|rate|capacity|request)"
    "|attempt|child_id"
)
NUMBERS = (
    "0", "-1", "1", "2147483647", "2147483648", "-2147483649", "4294967297", "9223372036854775807",
    "-9223372036854775808", "9223372036854775808", "1e400", "-1e308", "1.0", "1.5", "-0.0", "1e-9",
    "(1 + 0)", "1001", "1000001",
)  # fmt: skip
TEXTS = (
    "''", "' '", "'1'", "'-1'", "' 1'", "'1.0'", "'1e3'", "'x'", "'NaN'", "'Infinity'", "'NULL'",
    "'true'", "'__alkstore_q'", "'__alkstore_outbox_o'", "'__ALKSTORE_q'", "'{q}'", "'{1,2}'",
    "'{\"a\":'", "'[1,]'", "'[1] x'", "'nul'", "'01'", "'\"\\ud800\"'", "'\"\\x\"'", "'1e999'",
    "'@every'", "'@every 0s'", "'@every 1 s'", "'@every  1s'", "'@every 01s'", "'@every -1s'",
    "'@every 2147483648s'", "'@every 99999999999999999999d'", "'@EVERY 1s'", "'@every 1s '",
    "'* * * * *'", "'q''; DROP TABLE x; --'", "'a\tb\nc'", "'%s %'", "'\u202e'", "'2001-01-01'",
    "'[]'", "'[null, 1]'", "'[1.5, 1e99]'", "'[[1], {}]'", "'[253370764800, 1]'", "'{NULL,NULL}'",
    "'{infinity,epoch}'", "'{9999-01-01,epoch}'", "'{{2030-01-01},{2031-01-01}}'",
    "'/tenant='", "'/tenant=t'", "'q/tenant>'", "'q:TENANT=t'", "'__alkstore_outbox_o/tenant='",
)  # fmt: skip
POSTGRES_VALUES = (
    "NULL", "NULL::integer", "NULL::text", "NULL::jsonb", "NULL::bytea", "true", "1::smallint",
    "1::numeric", "1.5::numeric", "'NaN'::numeric", "'NaN'::float8", "'Infinity'::float8",
    "1::money", "'1'::text", "'q'::varchar", "'q'::name", "'q'::\"char\"", "'{}'::json",
    "'{\"a\": 1}'::jsonb", "'[1]'::jsonb", "'\\x00ff'::bytea", "''::bytea", "ARRAY[1]",
    "ARRAY['q']", "ARRAY[NULL]::bigint[]",
    "'{{1,2},{3,4}}'::bigint[]", "'{}'::text[]", "'[0:1]={2,2}'::bigint[]", "ROW(1, 2)", "now()",
    "'infinity'::timestamptz", "'-infinity'::timestamptz", "'4000-01-01 BC'::timestamptz",
    "'294276-01-01'::timestamptz", "'epoch'::date", "interval '1 s'", "'1 s'", "point '(1,2)'",
    "E'a\\x01b'", "E'\\x00'", "U&'\\D800'", "chr(0)", "gen_random_uuid()", "B'101'",
    "'<a/>'::xml", "int4range(1, 2)", "inet '::1'", "repeat('x', 255)", "repeat('x', 256)",
    "repeat('é', 128)", "repeat('[', 999) || repeat(']', 999)", "repeat('[', 100000)",
    "(SELECT 'q' WHERE false)", "(SELECT 1)", "pg_typeof(1)", "'alkstore._job'::regclass",
)  # fmt: skip
SQLITE_VALUES = (
    "NULL", "TRUE", "x''", "x'00'", "x'71'", "x'7b7d'", "x'ff'", "char(0)", "'q' || char(0)",
    "'{}' || char(0)", "char(0) || '1'", "CAST(x'EDA080' AS TEXT)", "CAST(x'22ff22' AS TEXT)",
    "CAST(x'22EDA08022' AS TEXT)", "CAST('q' AS BLOB)", "CAST('1' AS NUMERIC)", "CAST(1 AS TEXT)",
    "CAST(1 AS REAL)", "1 = 1", "-9223372036854775807 - 1", "zeroblob(9)", "json('{\"a\": 1}')",
    "json_array(1, 2)", "(SELECT 'q' WHERE 0)", "(SELECT 1)", "random() % 5", "datetime('now')",
    "printf('%.*c', 255, 'x')", "printf('%.*c', 256, 'x')", "char(233) || printf('%.*c', 254, 'x')",
    "printf('%.*c', 999, '[') || printf('%.*c', 999, ']')", "printf('%.*c', 100000, '[')",
    "char(65533)", "char(55296)", "char(1114112)", "'\u0085'", "9223372036854775807 + 1",
)  # fmt: skip
HUGE = {
    "postgres": ("repeat('x', 10000000)", "'\"' || repeat('x', 10000000) || '\"'"),
    "sqlite": (
        "printf('%.*c', 10000000, 'x')", "zeroblob(10000000)",
        "'\"' || printf('%.*c', 10000000, 'x') || '\"'",
    ),
}  # fmt: skip

# -- calls

OPTIONS = (
    "delay_s", "run_at", "priority", "expires_s", "max_attempts", "visibility_timeout_s",
    "backoff_base_s", "dead_letter_retention_s", "unique_key", "serial_key",
)  # fmt: skip
COUNTS = ("busy", "done", "retried", "failed", "waited", "took")
CAPACITY_CLAIM = ("worker_id", "n", "capacity", "idle", "instance", "request")
COMMON_CALLS: dict[str, tuple[str, ...]] = {
    "enqueue": ("queue", "payload", *OPTIONS),
    "claim": ("queue", "worker_id", "n"),
    "claim_with_capacity": ("queue", *CAPACITY_CLAIM),
    "claim_with_key_prefetch": ("queue", *CAPACITY_CLAIM),
    "claim_next": ("queue", *CAPACITY_CLAIM, "prefetch_keys"),
    "claim_job": ("queue", "job_id", "worker_id"),
    "end_claims": ("queue", "worker_id", "job_id", "attempt"),
    "recover_claims": ("queue", "worker_id", "job_id", "attempt", "except_ids"),
    "find_claims": ("queue", "instance", "request", "peek"),
    "ack": ("queue", "job_id", "attempt"),
    "release": ("queue", "job_id", "attempt", "delay_s"),
    "fail": ("queue", "job_id", "attempt", "error"),
    "retry": ("queue", "job_id", "attempt", "error", "delay_s"),
    "heartbeat": ("queue", "job_id", "attempt", "extend_s"),
    "cancel": ("queue", "job_id"),
    "set_progress": ("queue", "job_id", "attempt", "progress"),
    "set_result": ("queue", "job_id", "attempt", "result", "error"),
    "cancel_batch": ("queue", "job_id", "n"),
    "set_payload": ("queue", "job_id", "payload"),
    "reschedule": ("queue", "job_id", "delay_s", "run_at", "priority"),
    "replace_job": ("queue", "unique_key", "payload", "delay_s", "max_delay_s"),
    "debounce": ("queue", "payload", "delay_s", "max_delay_s", *OPTIONS[2:]),
    "enqueue_once": ("queue", "idempotency_key", "payload", "idempotency_ttl_s", *OPTIONS),
    "set_history": ("queue", "keep_s"),
    "set_dead_notice": ("queue", "notice_queue"),
    "revive": ("queue", "job_id"),
    "discard": ("queue", "job_id"),
    "pause": ("queue",),
    "resume": ("queue",),
    "set_limit": ("queue", "concurrency", "rate", "per_s"),
    "set_shared_limit": ("queue", "concurrency", "rate", "per_s"),
    "erase_tenant": ("tenant", "n"),
    "purge_history": ("queue", "older_than_s", "n"),
    "sweep_expired": ("queue",),
    "schedule": (
        *("name", "spec", "queue", "payload", "priority", "max_attempts", "expires_s"),
        *("start_at", "unique_key", "serial_key"),
    ),
    "set_schedule": (
        *("name", "spec", "queue", "payload", "run_times", "payloads", "job_payload", "catch_up"),
        *("start_at", *OPTIONS[2:]),
    ),
    "extend_calendar": ("name", "spec", "run_times", "payloads"),
    "trigger_schedule": ("name",),
    "trigger_run": ("name", "scheduled_for", "payload"),
    "pause_schedule": ("name",),
    "resume_schedule": ("name",),
    "unschedule": ("name",),
    "fire_schedules": ("name",),
    "lead_schedules": ("owner", "ttl_s"),
    "resign_schedules": ("owner",),
    "acquire_lock": ("name", "owner", "ttl_s"),
    "renew_lock": ("name", "owner", "ttl_s"),
    "release_lock": ("name", "owner"),
    "check_in": ("worker_id", "queue", "handlers", *COUNTS),
    "check_in_tasks": ("queue", "tasks"),
    "check_out": ("worker_id",),
}
OUTBOX_OPTIONS = (*OPTIONS[:5], *OPTIONS[-2:])
CALLS: dict[str, dict[str, tuple[str, ...]]] = {
    "postgres": COMMON_CALLS
    | {
        "enqueue_batch": ("queue", "payloads", *OPTIONS[:-2], "serial_key"),
        "ack_batch": ("queue", "job_ids", "attempts"),
        "add_children": ("queue", "job_id", "child_queue", "child_ids", "always"),
        "ack_with_results": ("queue", "job_ids", "attempts", "results", "errors"),
        "settle_batch": ("queue", "job_ids", "attempts", "outcomes", "errors", "delays_s"),
        "get_job": ("queue", "job_id"),
        "get_history": ("queue", "job_id"),
        "get_status": ("queue", "job_id"),
        "get_child_results": ("queue", "job_id"),
        "get_batch": ("queue", "job_id"),
        "get_parent": ("queue", "job_id"),
        "get_idempotency_key": ("queue", "idempotency_key"),
        "is_notice": ("queue", "job_id"),
        "next_due": ("queue",),
        "active_tenants": ("queue", "after", "n"),
        "wake_channel": ("queue",),
        "mute": ("queue",),
        "outbox_enqueue": ("outbox", "payload", *OUTBOX_OPTIONS),
        "outbox_claim": ("outbox", "worker_id", "n"),
        "outbox_claim_with_capacity": ("outbox", *CAPACITY_CLAIM),
        "outbox_claim_with_key_prefetch": ("outbox", *CAPACITY_CLAIM),
        "outbox_get_job": ("outbox", "job_id"),
        "outbox_cancel": ("outbox", "job_id"),
        "outbox_sweep_expired": ("outbox",),
    },
    "sqlite": COMMON_CALLS
    | {
        "enqueue": ("queue", "payload", *OPTIONS, "outbox", "job_id"),
        "claim": ("queue", "worker_id", "n", "outbox"),
        "claim_with_capacity": ("queue", *CAPACITY_CLAIM, "outbox"),
        "claim_with_key_prefetch": ("queue", *CAPACITY_CLAIM, "outbox"),
        "ack_batch": ("queue", "job_id", "attempt"),
        "add_children": ("queue", "job_id", "child_queue", "child_id", "always"),
        "ack_with_results": ("queue", "job_id", "attempt", "result", "error"),
        "settle_batch": ("queue", "job_id", "attempt", "outcome", "error", "delay_s"),
        "cancel": ("queue", "job_id", "outbox"),
        "sweep_expired": ("queue", "outbox"),
    },
}
# Arguments that are usually omitted. Any other argument is omitted in 1% of calls.
OPTIONAL = {
    *OPTIONS,
    *COUNTS,
    "n",
    "extend_s",
    "start_at",
    "job_payload",
    "catch_up",
    "per_s",
    "max_delay_s",
    "idle",
    "peek",
    "always",
    "prefetch_keys",
    "errors",
    "delays_s",
}


class Fuzzer:
    """Generates statements, runs them, checks their effects, and rolls each one back."""

    name: str
    values: tuple[str, ...]
    array: str  # The format of an array expression.
    optional: frozenset[tuple[str, str]]
    native_errors: re.Pattern[str]  # The engine's own errors that invalid values may cause.

    def __init__(self, driver: Any) -> None:
        self.driver = driver
        self.calls = CALLS[self.name]
        self.outcomes: Counter[str] = Counter()
        self.before = self.state()

    def choose_call(self, rng: Random) -> tuple[str, list[str]]:
        """Return a random operation and the names of the arguments to pass."""
        call = rng.choice(list(self.calls))
        given = []
        for argument in self.calls[call]:
            optional = argument in OPTIONAL or (call, argument) in self.optional
            if rng.random() < (0.25 if optional else 0.99):
                given.append(argument)
        if call == "replace_job":
            given = [*dict.fromkeys([*given, "unique_key", *["delay_s"] * rng.randint(0, 1)])]
        if call in ("enqueue_once", "get_idempotency_key"):
            given = [*dict.fromkeys([*given, "idempotency_key"])]
        if call == "debounce":
            given = [*dict.fromkeys([*given, "unique_key", "delay_s"])]
        if call == "set_schedule" and rng.random() < 0.3:  # An interval.
            given = [argument for argument in given if argument not in ("run_times", "payloads")]
        return call, given

    def arguments(self, rng: Random, names: list[str]) -> list[str]:
        """Return a value for each argument. Usually exactly one of them is invalid."""
        bad = rng.sample(names, min(1, len(names)))
        if rng.random() < 0.4:
            bad = [name for name in names if rng.random() < 0.3]
        valid = VALID_VALUES | (CALENDAR_VALUES if "run_times" in names else {})
        return [
            self.invalid_value(rng, name) if name in bad else self.valid_value(rng, valid[name])
            for name in names
        ]

    def valid_value(self, rng: Random, choices: tuple[str, ...]) -> str:
        text = rng.choice(choices)
        if not text.startswith("{"):
            return text
        times = ", ".join(self.timestamp(seconds) for seconds in text[1:-1].split(","))
        return self.array.format(times) if "," in text else times

    def invalid_value(self, rng: Random, argument: str) -> str:
        if rng.random() < 0.003:
            return rng.choice(HUGE[self.name])
        # Prefer values of the right type, which get past the engine's type checks.
        same_type = NUMBERS if re.search(NUMERIC, argument) else TEXTS
        return rng.choice(rng.choice((same_type, same_type, NUMBERS, TEXTS, self.values)))

    def timestamp(self, seconds: str) -> str:
        raise NotImplementedError

    def fuzz_once(self, rng: Random) -> str:
        """Run one random statement. Return a description of its problems, or "" if none."""
        statement = self.statement(rng)
        had_effect, error, after, problems = self.run(statement)
        code = error and re.match(r"AK00[1-4]", error)
        if error and not code and not self.native_errors.match(error):
            problems.append(f"unexpected error {error}")
        if not had_effect and not error and "replace_job(" in statement:
            # At its maximum delay, a job loses its unique_key although the call returns false.
            had_effect = "max_delay_s" in statement and after != self.before
        if not error and "debounce(" in statement:
            had_effect = True  # A replacement returns no ID.
        if not had_effect and after != self.before:
            problems += [f"unexpected change {row:.300}" for row in sorted(after ^ self.before)]
        outcome = (
            code[0] if code else "native" if error else "accepted" if had_effect else "no effect"
        )
        self.outcomes[outcome] += 1
        return "\n  ".join([f"{statement:.2000}", *problems]) if problems else ""

    def statement(self, rng: Random) -> str:
        raise NotImplementedError

    def run(self, statement: str) -> tuple[bool, str | None, set[str], list[str]]:
        """Run a statement and roll it back.

        Return whether it had an effect, its error if any, all rows as they were after the
        statement, and the invalid values that it stored.
        """
        raise NotImplementedError

    def inspect(self) -> tuple[set[str], list[str]]:
        """Return the state and, if the statement changed it, the invalid values in it."""
        after = self.state()
        return after, list(invariant_violations(self.driver)) if after != self.before else []

    def state(self) -> set[str]:
        """Return the rows of the tables as strings, in a form that preserves value types."""
        raise NotImplementedError


class PostgresFuzzer(Fuzzer):
    name = "postgres"
    values = POSTGRES_VALUES
    array = "ARRAY[{}]"
    optional = frozenset({("fire_schedules", "name"), ("ack_batch", "attempts")})
    native_errors = re.compile(
        r"42883|"  # no function accepts these types
        r"42804|42846|42P18|42725|"  # mismatched or ambiguous types
        r"22003|22P02|22007|22008|22021|22P05|22023|"  # invalid value for the type
        r"54000|42601"  # invalid string literal or character
    )

    def timestamp(self, seconds: str) -> str:
        return f"to_timestamp({seconds})"

    def statement(self, rng: Random) -> str:
        call, names = self.choose_call(rng)
        values = self.arguments(rng, names)
        named = ", ".join(f"{n} => {value}" for n, value in zip(names, values, strict=True))
        return f"SELECT * FROM alkstore.{call}({named})"

    def run(self, statement: str) -> tuple[bool, str | None, set[str], list[str]]:
        connection = self.driver.connection
        connection.execute("BEGIN")
        try:
            rows = connection.execute(statement.encode()).fetchall()
            had_effect = any(any(row) for row in rows) and not re.search(READ_ONLY_CALLS, statement)
            if re.search(r"alkstore\.(settle_batch|ack_with_results)\(", statement):
                had_effect = any(result == "accepted" for _, _, result in rows)
            if re.search(rf"alkstore\.({STEPPED_CALLS})\(", statement):
                had_effect = rows != [(0, True)]
            # These calls can change something without returning a row.
            had_effect |= bool(re.search(r"alkstore\.(check_in\w*|find_claims)\(", statement))
            after, invalid = self.inspect()
        except psycopg.Error as error:
            connection.execute("ROLLBACK")
            return False, f"{error.sqlstate} {error}", self.state(), []
        connection.execute("ROLLBACK")
        return had_effect, None, after, invalid

    def state(self) -> set[str]:
        tables = [
            "_job",
            "_dead_job",
            "_keyed_job",
            "_child",
            "_batch",
            "_batch_tally",
            "_ended_batch",
            "_status",
            "_paused_queue",
            "_queue_limit",
            "_queue_setting",
            "_attempt",
            "_receipt",
            "_schedule",
            "_schedule_detail",
            "_planned_run",
            "_lock",
            "_activity",
            "_task_activity",
            "_backlog_sample",
        ]
        rows = (f"SELECT '{table}' || t::text FROM alkstore.{table} t" for table in tables)
        return {text for (text,) in self.driver.run(" UNION ALL ".join(rows))}


STEPPED_CALLS = "cancel_batch|erase_tenant|purge_history"
READ_ONLY_CALLS = (
    r"^SELECT \* FROM alkstore\.((outbox_)?get_\w+|next_due|active_tenants|wake_channel|mute)\("
)


class SqliteFuzzer(Fuzzer):
    name = "sqlite"
    values = SQLITE_VALUES
    array = "json_array({})"
    optional = frozenset(
        {("fire_schedules", "name"), ("enqueue", "job_id"), ("settle_batch", "error")}
        | {("claim_with_capacity", "outbox")}
        | {("claim_with_key_prefetch", "outbox")}
        | {(call, "outbox") for call in ("enqueue", "claim", "cancel", "sweep_expired")}
    )
    native_errors = re.compile("datatype mismatch")  # a non-numeric job_id

    def timestamp(self, seconds: str) -> str:
        return seconds

    def statement(self, rng: Random) -> str:
        call, names = self.choose_call(rng)
        conflict = rng.choice(("", "", "", " OR IGNORE", " OR REPLACE", " OR FAIL", " OR ABORT"))
        insert = f"INSERT{conflict} INTO alkstore_{call}"
        if not names:
            return f"{insert} DEFAULT VALUES RETURNING *"
        rows = [self.arguments(rng, names) for _ in range(rng.choice((1, 1, 1, 2)))]
        values = ", ".join(f"({', '.join(row)})" for row in rows)
        return f"{insert}({', '.join(names)}) VALUES {values} RETURNING *"

    def run(self, statement: str) -> tuple[bool, str | None, set[str], list[str]]:
        connection = self.driver.connection
        connection.execute("SAVEPOINT one")
        try:
            had_effect, error = bool(connection.execute(statement).fetchall()), None
        except sqlite3.Error as caught:
            had_effect, error = False, str(caught)
        after, invalid = self.inspect()
        connection.execute("ROLLBACK TO one")
        connection.execute("RELEASE one")
        if (
            re.search(rf"alkstore_(claim|find_claims|sweep|fire|{STEPPED_CALLS})", statement)
            and not error
        ):
            had_effect = after != self.before  # These calls return a row even when they do nothing.
        return had_effect, error, after, invalid

    def state(self) -> set[str]:
        tables = [
            "job_2",
            "dead_job",
            "payload",
            "key",
            "child",
            "batch",
            "ended_batch",
            "status",
            "paused_queue",
            "queue_limit",
            "inherited_limit",
            "queue_setting",
            "attempt",
            "receipt",
            "schedule_2",
            "schedule_detail",
            "planned_run",
            "lock",
            "worker",
            "activity",
            "task_activity",
            "backlog_sample",
        ]
        return {
            table + repr(row)
            for table in tables
            for row in self.driver.run(f"SELECT * FROM __alkstore_{table}")
        }


def invariant_violations(driver: Postgres | Sqlite) -> Iterator[str]:
    """Yield a message for each stored value that no job, child, setting or calendar may have."""
    schedules, _, runs = driver.schedule_views()
    for name, run_at, _ in runs:
        if not (type(run_at) is int and -62135596800 <= run_at < NEVER):
            yield f"calendar {name!r:.300} has a run at {run_at!r:.100}"
    for row in schedules:
        schedule = dict(zip(SCHEDULE_COLUMNS, row, strict=True))
        first = min((run[1] for run in runs if run[0] == schedule["name"]), default=NEVER)
        if not schedule["spec"].startswith("@every") and schedule["next_run_at"] != first:
            yield f"calendar {schedule['name']!r:.300} is not due at its first run"
    limits = {queue: settings for queue, *settings in driver.limits()}
    shared = {queue: settings for queue, *settings, _, _ in driver.shared_limits()}
    for queue, *_ in driver.limit_usage():
        if queue not in limits | shared and not (is_tenant(queue) and prefix(queue) in limits):
            yield f"queue {queue!r:.300} has a limit that is neither its own nor its prefix's"
    for queue in filter(is_tenant, shared):
        yield f"the tenant's queue {queue!r:.300} has a shared limit"
    for queue, settings in (*limits.items(), *shared.items()):
        concurrency, rate, per_s = settings
        in_range = all(
            value is None or (type(value) is int and 1 <= value <= maximum)
            for value, maximum in zip(settings, (1000, 1_000_000, 2**31 - 1), strict=True)
        )
        if not (in_range and (concurrency or rate) and (rate is None) == (per_s is None)):
            yield f"queue {queue!r:.300} has the limit {settings!r:.300}"
    for queue, keep_s, notice_queue in driver.queue_settings():
        if not (
            (keep_s or notice_queue)
            and (keep_s is None or (type(keep_s) is int and 1 <= keep_s < 2**31))
            and (notice_queue is None or is_public_name(notice_queue))
        ):
            yield f"queue {queue!r:.300} has the settings {(keep_s, notice_queue)!r:.300}"
    for record in map(Record._make, driver.history()):
        if not isinstance(record.error, str | None) or len(record.error or "") > 65536:
            yield f"job {record.job_id} has a record with the error {record.error!r:.100}"
    jobs = {row[0]: dict(zip(JOB_COLUMNS, row, strict=True)) for row in driver.jobs()}
    detailed = [row[0] for kind in ("live", "dead") for row in driver.job_details(kind, None)]
    if sorted(detailed) != list(jobs):
        yield f"the views of job details list the jobs {detailed}"
    for row in driver.statuses(None, [2, 13]):  # The jobs that have a valid claim.
        status = Status(*row[: len(Status._fields)])
        is_valid = isinstance(status.progress, str | None) and len(status.progress or "") <= 8192
        if not is_valid or (status.result is not None and status.state != "succeeded"):
            yield f"get_status returns {status!r:.300}"
    for row in driver.child_jobs():
        parent_id, id, queue, outcome = row
        valid = type(parent_id) is int and parent_id in jobs and parent_id < id
        if valid and outcome is None:
            valid = id in jobs and jobs[id]["queue"] == queue
            valid = valid and jobs[parent_id]["condition"] == "waiting"
        if not valid:
            yield f"child_jobs has the row {row!r:.300}"
    for batch in map(Batch._make, driver.batches()):
        counts = batch.remaining, batch.succeeded, batch.dead, batch.cancelled
        has_ended = batch.ended_at is not None
        if min(counts) < 0 or sum(counts) != batch.total or has_ended == (batch.job_id in jobs):
            yield f"batches has the row {batch!r:.300}"
    for job in jobs.values():
        for name, minimum in MINIMUMS.items():
            value = job[name]
            if value is not None and not (type(value) is int and minimum <= value < 2**31):
                yield f"job {job['job_id']} has {name} {value!r:.100}"
        for name in ("queue", "payload", "worker_id", "retry_error", "last_error"):
            if not isinstance(job[name], str | None):
                yield f"job {job['job_id']} has {name} {job[name]!r:.100}"
        if not (type(job["run_at"]) is int and -62135596800 <= job["run_at"] < 253402300800):
            yield f"job {job['job_id']} has run_at {job['run_at']!r:.100}"
        if not 1 <= len(job["queue"].encode("utf-8", "surrogateescape")) <= 255:
            yield f"job {job['job_id']} is in queue {job['queue']!r:.300}"


def is_public_name(name: Any) -> bool:
    return (
        isinstance(name, str)
        and 1 <= len(name.encode("utf-8", "surrogateescape")) <= 255
        and not name.startswith("__alkstore_")
    )


MINIMUMS = {
    "priority": -(2**31), "max_attempts": 1, "visibility_timeout_s": 1, "backoff_base_s": 0,
    "dead_letter_retention_s": 0,
}  # fmt: skip


def prepare(driver: Postgres | Sqlite) -> None:
    """Create the jobs, schedules and lock that VALID_VALUES refers to.

    Job 1 is pending, 2 processing, 3 lapsed, 4 and 5 dead, 6 expired and 7 delayed. Job 8 is in
    a limited queue, and job 9 is in the outbox "o". Request 1 of instance "i" claimed jobs 1 to 5.
    Job 7 has the unique_key "k". Queue "q" records history and sends notices. Job 10 is the
    parent of job 11, and job 12 has no parent. The tenants of "q" are limited. Job 13 is
    processing and job 14 pending for one of them, and job 15 pending for one that never claimed.
    """
    driver.set_now(NOW)
    driver.set_history("q", 5)
    options: dict[str, int | None] = {"visibility_timeout_s": 1000, "max_attempts": 1}
    for more in ({}, {}, {"visibility_timeout_s": 1}, {}, {"dead_letter_retention_s": 0}):
        driver.enqueue("q", "1", {**options, **more})
    driver.claim_with_capacity("q", "w", 5, None, None, "i", 1)
    driver.settle("set_result", "q", 2, 1, "42", None)
    driver.settle("release", "q", 1, 1)
    driver.settle("fail", "q", 4, 1, "boom")
    driver.settle("fail", "q", 5, 1, "boom")
    driver.enqueue("q", "6", {"expires_s": 1})
    driver.enqueue("q", "7", {"delay_s": 2_000_000, "unique_key": "k"})
    driver.enqueue("other", "8", options)
    driver.set_limit("other", 1, 1, None)
    driver.set_shared_limit("other", 2, 2, None)
    if isinstance(driver, Postgres):
        driver.run("SELECT alkstore.outbox_enqueue('o', '9')")
        driver.run("SELECT alkstore.schedule('s', '@every 5s', 'q', '8')")
        driver.run("SELECT alkstore.acquire_lock('l', 'w', 1000)")
    else:
        driver.run("INSERT INTO alkstore_enqueue(outbox, payload) VALUES ('o', '9')")
        columns, values = "name, spec, queue, payload", "'s', '@every 5s', 'q', '8'"
        driver.run(f"INSERT INTO alkstore_schedule({columns}) VALUES ({values})")
        driver.run("INSERT INTO alkstore_acquire_lock(name, owner, ttl_s) VALUES ('l', 'w', 1000)")
    parent, child, _ = driver.enqueue_batch("q", ["10", "11", "12"], options)
    driver.add_children("q", parent, "q", [child], False)
    driver.set_limit("q/tenant=", 2, None, None)
    driver.enqueue_batch("q/tenant=t", ["13", "14"], options)
    driver.claim("q/tenant=t", "w", 1)
    driver.enqueue("q/tenant=t/tenant=é", "15", options)
    runs = {"run_times": [NOW + 5, NOW + 60], "payloads": None}
    driver.set_schedule("c", "monthly", "q", "10", **runs, catch_up="latest")
    driver.set_dead_notice("q", "notices")
    driver.set_now(NOW + 10)
