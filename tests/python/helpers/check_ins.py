"""Check-ins of workers that are not there."""

from __future__ import annotations

import json
from typing import Any

from alkstore import Store


def check_in(store: Store, worker_id: str, queue: str, handlers: int, **told: Any) -> None:
    """told: busy, done, retried, failed; waited and took, which are lists of counts."""
    values = {"worker_id": worker_id, "queue": queue, "handlers": handlers, **told}
    with store.transaction() as tx:
        if type(tx.connection).__module__.startswith("sqlite3"):
            texts = [json.dumps(v) if isinstance(v, list) else v for v in values.values()]
            places = ", ".join("?" * len(values))
            sql = f"INSERT INTO alkstore_check_in({', '.join(values)}) VALUES ({places})"
            tx.connection.execute(sql, texts)
        else:
            places = ", ".join(
                f"{name} => %s{'::bigint[]' if isinstance(value, list) else ''}"
                for name, value in values.items()
            )
            tx.connection.execute(f"SELECT alkstore.check_in({places})", [*values.values()])
