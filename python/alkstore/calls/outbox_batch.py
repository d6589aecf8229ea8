"""Adding many messages to an outbox in one statement. SQL has enqueue_batch only for queues."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence

from . import Call, Calls, postgres, sqlite
from .arguments import RawJson, payload_text


def outbox_enqueue_batch(
    calls: Calls, outbox: str, payloads: Sequence[RawJson], options: Mapping[str, int | str]
) -> Call[list[int]]:
    """A message for each of at least one payload. Returns the ids in the order of the payloads."""
    if calls is postgres:
        return postgres._batch("enqueue", {"outbox": outbox}, payloads, postgres._column, **options)
    sql = f"""
        INSERT INTO alkstore_enqueue({", ".join(("outbox", *options, "payload"))})
        SELECT {"?, " * (1 + len(options))} value FROM json_each(?) RETURNING job_id"""
    texts = json.dumps([payload_text(payload) for payload in payloads])
    return Call(sql, (outbox, *options.values(), texts), sqlite._ids)
