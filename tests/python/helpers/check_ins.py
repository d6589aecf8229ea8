"""Simulates a worker's check-in without running a worker."""

import json
from typing import Any

from alkstore import Store


def check_in(store: Store, worker_id: str, queue: str, handlers: int, **stats: Any) -> None:
    """`stats` takes the counts busy, done, retried, failed, and the histograms waited, took."""
    values = {"worker_id": worker_id, "queue": queue, "handlers": handlers, **stats}
    with store.transaction() as tx:
        if type(tx.connection).__module__.startswith("sqlite3"):
            texts = [json.dumps(v) if isinstance(v, list) else v for v in values.values()]
            placeholders = ", ".join("?" * len(values))
            sql = f"INSERT INTO alkstore_check_in({', '.join(values)}) VALUES ({placeholders})"
            tx.connection.execute(sql, texts)
        else:
            placeholders = ", ".join(
                f"{name} => %s{'::bigint[]' if isinstance(value, list) else ''}"
                for name, value in values.items()
            )
            tx.connection.execute(f"SELECT alkstore.check_in({placeholders})", [*values.values()])


def check_in_tasks(store: Store, queue: str, *tasks: dict[str, Any]) -> None:
    with store.transaction() as tx:
        sql = "SELECT alkstore.check_in_tasks(%s, %s::text)"
        if type(tx.connection).__module__.startswith("sqlite3"):
            sql = "INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES (?, ?)"
        tx.connection.execute(sql, (queue, json.dumps(tasks)))
