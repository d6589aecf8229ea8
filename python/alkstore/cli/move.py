"""The command move: from an SQLite file to PostgreSQL."""

from __future__ import annotations

import argparse
from collections.abc import Iterable
from typing import Any

from ..engines.installers import SCHEMA_VERSION
from ..errors import AlkstoreError, VersionMismatch
from ..ops.reading import installed
from ..ops.text import printable
from ..target import is_postgres
from .common import Commands, Misused, add_command, add_schema

# Of a job's columns, those that the file keeps elsewhere.
_BESIDE = {
    "payload": "coalesce(payload, (SELECT p.payload FROM __alkstore_payload p WHERE p.id = t.id))",
    "unique_key": "(SELECT k.unique_key FROM __alkstore_key k WHERE k.id = t.id)",
    "serial_key": "(SELECT k.serial_key FROM __alkstore_key k WHERE k.id = t.id)",
}
# What is not behind another job of its serial_key has the turn, as if it had begun.
_KEYED_JOBS = """(
    SELECT j.id AS job_id, j.queue, iif(j.attempts = 0, k.unique_key, NULL) AS unique_key,
      k.serial_key, iif(j.ready = 2, 2, 0) AS turn
    FROM __alkstore_job_2 j JOIN __alkstore_key k USING (id)
    WHERE k.serial_key IS NOT NULL OR (k.unique_key IS NOT NULL AND j.attempts = 0))"""
_EVENTS = "(SELECT *, event_offset AS batch_id, 1 AS position FROM __alkstore_event)"
_ACTIVITY = """(
    SELECT *, '' AS worker_id, NULL AS seen_at, NULL AS handlers, NULL AS busy
    FROM __alkstore_activity)"""

# What each table of PostgreSQL gets, and those of its columns that are not there by their names.
# Locks stay behind: who holds one works on the file. So do messages, which are for that moment.
_TABLES: dict[str, tuple[str, dict[str, str]]] = {
    "_job": ("__alkstore_job_2", {**_BESIDE, "ready": "iif(ready = 2, NULL, ready <> 0)"}),
    "_dead_job": ("__alkstore_dead_job", _BESIDE),
    "_keyed_job": (_KEYED_JOBS, {}),
    "_paused_queue": ("__alkstore_paused_queue", {}),
    "_schedule": ("__alkstore_schedule_2", {}),
    "_event": (_EVENTS, {}),
    "_place": (_EVENTS, {}),
    "_consumer": ("__alkstore_consumer", {}),
    "_activity": (_ACTIVITY, {}),
}
# How values are written for PostgreSQL, by its numbers of their types.
_WRITTEN = {
    1184: "datetime({}, 'unixepoch') || '+00'",  # timestamptz
    1016: "'{{' || trim({}, '[]') || '}}'",  # bigint[]
}
_SEQUENCES = {
    "_job_id_seq": "alkstore_enqueue",
    "_event_batch_id_seq": "__alkstore_event",
    "_place_event_offset_seq": "__alkstore_event",
}

# The end of the file: whatever adds, hands out or settles anything reads the clock. A bad JSON path
# is an error that quotes a text.
_CLOSE = """
CREATE VIEW __alkstore_clock(now) AS
SELECT json_extract('{}', 'the jobs of this file have moved to PostgreSQL')"""


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "move",
        _move,
        "move jobs, schedules and streams from SQLite to PostgreSQL",
        ["alkstore move app.db postgresql://localhost/app"],
        details="Stop the workers and run install on the PostgreSQL database first. Afterwards, "
        "the SQLite file keeps its data but rejects enqueues and claims.",
    )
    command.add_argument("source", metavar="FILE", help="the SQLite file to move from")
    command.add_argument(
        "target",
        metavar="URL",
        help="a PostgreSQL database with an empty installation that you own",
    )
    add_schema(command)


def _move(options: argparse.Namespace) -> Iterable[str]:
    if is_postgres(options.source) or not is_postgres(options.target):
        raise Misused("move copies from an SQLite file to a PostgreSQL URL: alkstore move FILE URL")
    with (
        installed(options.source, options.schema) as file,
        installed(options.target, options.schema) as server,
        file.transaction() as source,  # from here on nobody else writes to the file
        server.transaction() as target,  # which ends first
    ):
        moved = _copy(source.connection, target.connection, options.schema)
        source.connection.execute("DROP VIEW __alkstore_clock")
        source.connection.execute(_CLOSE)
    return [
        f"moved live jobs: {moved['_job']}; dead jobs: {moved['_dead_job']}; "
        f"schedules: {moved['_schedule']}; events: {moved['_event']}",
        f"{printable(options.source)} keeps a copy of the data but no longer accepts jobs",
    ]


def _copy(source: Any, target: Any, schema: str) -> dict[str, int]:
    """Returns how many rows each table has got. `source` and `target` are in transactions."""
    from ..engines.postgres.connections import quoted

    within = f"{quoted(schema)}."
    for side, connection, call in (
        ("the file", source, "SELECT version FROM alkstore_version"),
        ("PostgreSQL", target, f"SELECT {within}version()"),
    ):
        [(found,)] = connection.execute(call).fetchall()
        if found != SCHEMA_VERSION:
            raise VersionMismatch(
                f"{side} has alkstore {found}, but this package is version {SCHEMA_VERSION}; "
                "bring both databases to the package's version with `alkstore install`"
            )
    [(held,)] = source.execute("SELECT count(*) FROM __alkstore_held")
    if held:
        raise AlkstoreError(f"the file has jobs in flight ({held}); stop its workers first")
    tables = ", ".join(within + table for table in _TABLES)
    target.execute(f"LOCK TABLE {tables} IN SHARE ROW EXCLUSIVE MODE")
    moved = {table: _copy_table(source, target, table, within) for table in _TABLES}
    _copy_settings(source, target, within)
    for sequence, name in _SEQUENCES.items():
        for last in source.execute("SELECT seq FROM sqlite_sequence WHERE name = ?", [name]):
            target.execute(
                "SELECT setval(s, greatest(%s, nextval(s))) FROM (SELECT %s::regclass AS s) named",
                [*last, within + sequence],
            )
    return moved


def _copy_settings(source: Any, target: Any, within: str) -> None:
    """Settings are limits, and the target may already have its own. The higher one is kept."""
    for setting in source.execute("SELECT name, value FROM __alkstore_setting"):
        target.execute(
            f"""INSERT INTO {within.replace("%", "%%")}_setting AS s (name, value) VALUES (%s, %s)
            ON CONFLICT (name) DO UPDATE SET value = greatest(s.value, excluded.value)""",
            setting,
        )


def _copy_table(source: Any, target: Any, table: str, within: str) -> int:
    rows, elsewhere = _TABLES[table]
    with target.cursor() as cursor:
        if cursor.execute(f"SELECT * FROM {within}{table} LIMIT 1").fetchall():
            raise AlkstoreError(
                f"schema {within[:-1]} is in use: {table} is not empty; install alkstore into a "
                "new schema and pass --schema"
            )
        columns = {column.name: column.type_code for column in cursor.description}
        values = (
            _WRITTEN.get(type_, "{}").format(elsewhere.get(name, name))
            for name, type_ in columns.items()
        )
        with cursor.copy(f"COPY {within}{table} ({', '.join(columns)}) FROM STDIN") as copy:
            for row in source.execute(f"SELECT {', '.join(values)} FROM {rows} t"):
                try:
                    copy.write_row(row)
                except UnicodeEncodeError:
                    what = f"{table.replace('_', ' ').strip()} {row[0]!r}"
                    raise AlkstoreError(
                        f"{what} has text that is not UTF-8; correct or delete it first"
                    ) from None
        return int(cursor.rowcount)
