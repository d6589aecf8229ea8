"""The calls on SQLite that make or end many claims at once."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

from . import Call, Execute, Rows
from .arguments import queue_argument
from .rounds import Claim, Round, RoundResult
from .rows import CLAIM_COLUMNS
from .sqlite_rows import from_json, insert_sql

# The statement that claims also reads the jobs, so that no other claim can replace them first.
_CLAIMED_ROW = ", ".join(CLAIM_COLUMNS).replace("payload", "ifnull(payload, '')")
_CLAIMED = f"""(
    SELECT json_group_array(json_array({_CLAIMED_ROW}))
    FROM (SELECT * FROM alkstore_claimed_brief LIMIT -1))"""
_SETTLE = """
    INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, error, delay_s)
    SELECT ?, value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4 FROM json_each(?)
    RETURNING job_id, attempt"""


def claim(queue: str, worker_id: str, n: int | None) -> Call[Rows]:
    """Payloads of more than 2000 bytes are left out.

    SQLite cannot report the size of such a payload without reading all of it.
    """
    arguments = {**queue_argument(queue), "worker_id": worker_id, "n": n}
    sql = f"{insert_sql('claim', *arguments)} RETURNING {_CLAIMED}"
    return Call(sql, tuple(arguments.values()), from_json)


def ack_batch(queue: str, job_ids: list[int], attempts: list[int | None]) -> Call[int]:
    return _acks("ack_batch", queue, list(zip(job_ids, attempts, strict=True))).then(len)


def run_round(execute: Execute, work: Round) -> RoundResult:
    unsettled: dict[Claim, str] = {}
    for queue, settlements in work.outcomes.items():
        acks = [each[:2] for each in settlements if each[2] == "ack"]
        accepted = [*execute(_acks("settle_batch", queue, acks))] if acks else []
        if len(acks) < len(settlements):
            others = json.dumps([s for s in settlements if s[2] != "ack"], ensure_ascii=False)
            accepted += execute(Call(_SETTLE, (queue, others), list))
        if len(accepted) < len(settlements):
            unsettled |= dict.fromkeys({s[:2] for s in settlements} - set(accepted), "rejected")
    rows: list[Sequence[Any]] = []
    stopped_by = {}
    for queue, (n, capacity) in work.wanted.items():
        source = queue_argument(queue)
        sql = f"""
            {insert_sql("claim_with_capacity", *source, "worker_id", "n", "capacity", "idle")}
            RETURNING {_CLAIMED}, (SELECT stopped_by FROM alkstore_claim_stop)"""
        values = (*source.values(), work.worker_id, n, capacity, work.idle)
        [(jobs, stopped_by[queue])] = execute(Call(sql, values, list))
        rows += json.loads(jobs)
    return RoundResult(rows, stopped_by, unsettled)


def settle_unseen(
    instance: str, requests: Mapping[str, int], outcome: str
) -> Call[set[str]] | None:
    """No call is needed, because SQLite runs in this process and no reply can be lost."""
    return None


def _acks(name: str, queue: str, claims: Sequence[tuple[int, int | None]]) -> Call[Rows]:
    """Ack each claim with the call `name`, which returns those that were valid."""
    sql = f"""
        INSERT INTO alkstore_{name}(queue, job_id, attempt)
        SELECT ?, CAST(key AS INTEGER), value FROM json_each(?) RETURNING job_id, attempt"""
    # The claims are sent as one JSON object, because SQLite would parse each element of an array of
    # pairs again. The text is built directly, since an ID may occur twice.
    pairs = [f'"{job_id}": {"null" if attempt is None else attempt}' for job_id, attempt in claims]
    return Call(sql, (queue, "{" + ",".join(pairs) + "}"), list)
