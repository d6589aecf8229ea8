"""Runs statements on PostgreSQL and terminates its sessions."""

from typing import Any

from tests.python.helpers.consumers import (
    observer,
)


def execute(url: str, sql: str, *values: Any) -> list[Any]:
    with observer(url) as connection:
        cursor = connection.execute(sql.encode(), values)
        return cursor.fetchall() if cursor.description else []


def kill(url: str, *pids: int) -> None:
    sql = "SELECT bool_and(pg_terminate_backend(pid, 20000)) FROM unnest(%s::int[]) pid"
    assert execute(url, sql, list(pids)) == [(True,)]
