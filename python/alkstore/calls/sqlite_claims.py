"""The calls on SQLite that make or end many claims at once."""

from __future__ import annotations

from collections.abc import Sequence
from operator import itemgetter
from typing import Any

from . import Call, Execute, Rows
from .arguments import queue_argument
from .rounds import Claim, ClaimRefused, Round, RoundRolledBack, WorkerLoad
from .rows import CLAIM_COLUMNS
from .sqlite_rows import boolean, from_json, insert_sql

_CLAIMED_ROW = ", ".join(CLAIM_COLUMNS).replace("payload", "ifnull(payload, '')")
_alone, _max_attempts, _serial_key, _limited = (
    itemgetter(CLAIM_COLUMNS.index(name))
    for name in ("alone", "max_attempts", "serial_key", "limited")
)


def claim(queue: str, worker_id: str, n: int | None) -> Call[Rows]:
    """Payloads of more than 2000 bytes are left out.

    SQLite cannot report the size of such a payload without reading all of it.
    """
    # The same statement reads the claimed jobs, so that no other claim can replace them first.
    arguments = {**queue_argument(queue), "worker_id": worker_id, "n": n}
    sql = f"""
        {insert_sql("claim", *arguments)}
        RETURNING (SELECT json_group_array(json_array({_CLAIMED_ROW})) FROM (
            SELECT * FROM alkstore_claimed_brief LIMIT -1))"""
    return Call(sql, tuple(arguments.values()), from_json)


def ack_batch(queue: str, job_ids: list[int], attempts: list[int | None]) -> Call[int]:
    claims = list(zip(job_ids, attempts, strict=True))
    return _each_claim("ack_batch", queue, claims, "NULL", len)


def run_round(execute: Execute, work: Round) -> Rows:
    """An exception rolls back the transaction that the session has opened."""
    for queue, claims in work.outcomes.acks.items():
        if execute(_each_claim("ack", queue, claims, "NULL", len)) < len(claims):
            raise RoundRolledBack
    for call, queue, job_id, attempt, error, delay_s, is_required in work.outcomes.others:
        further = {"error": error, "delay_s": delay_s}
        given = {name: each for name, each in further.items() if each is not None}
        settle = boolean(call, queue=queue, job_id=job_id, attempt=attempt, **given)
        if not execute(settle) and is_required:
            raise RoundRolledBack
    rows: list[Sequence[Any]] = []
    for queue, n in work.wanted.items():
        rows += execute(claim(queue, work.worker_id, n))
    if work.load and not _fits(rows, work.load):
        raise ClaimRefused
    return rows


def _fits(rows: Rows, load: WorkerLoad) -> bool:
    if (load.others or len(rows) > 1) and any(map(_alone, rows)):
        return False
    return len(rows) <= load.free or not (
        1 in map(_max_attempts, rows) or any(map(_serial_key, rows)) or any(map(_limited, rows))
    )


def update_claims(
    execute: Execute, name: str, queue: str, claims: Sequence[Claim]
) -> dict[Claim, bool]:
    accepted = execute(_each_claim(name, queue, claims, "job_id, attempt", set))
    return {claim: claim in accepted for claim in claims}


def _each_claim(
    name: str, queue: str, claims: Sequence[tuple[int, int | None]], returning: str, read: Any
) -> Call[Any]:
    """Run the call `name` for each claim. It returns a row for each claim that was valid."""
    sql = f"""
        INSERT INTO alkstore_{name}(queue, job_id, attempt)
        SELECT ?, CAST(key AS INTEGER), value FROM json_each(?) RETURNING {returning}"""
    # The claims are sent as one JSON object, because SQLite would parse each element of an array of
    # pairs again. The text is built directly, since an ID may occur twice.
    pairs = [f'"{job_id}": {"null" if attempt is None else attempt}' for job_id, attempt in claims]
    return Call(sql, (queue, "{" + ",".join(pairs) + "}"), read)
