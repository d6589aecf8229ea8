"""A worker's round on PostgreSQL. It is one statement, so it works behind any pooler."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from functools import cache

from . import FETCH_BYTES, Call, Execute, Rows
from .arguments import queue_argument
from .postgres_columns import brief_claim_columns
from .rounds import Round, RoundResult, Settlement
from .rows import ATTEMPT, CLAIM_COLUMNS, JOB_ID, QUEUE

_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), check_circular=False).encode


def run_round(execute: Execute, work: Round) -> RoundResult:
    """Payloads above their share of FETCH_BYTES are left out."""
    batches = [_batch(queue, settlements) for queue, settlements in work.outcomes.items()]
    wanted = [{**queue_argument(q), "n": n, "capacity": c} for q, (n, c) in work.wanted.items()]
    values: list[object] = []
    if wanted:
        max_bytes = FETCH_BYTES // sum(n for n, _ in work.wanted.values())
        values += (_to_json(wanted), work.worker_id, work.idle, work.instance, work.request)
        values.append(max_bytes)
    if batches:
        values.append(_to_json(batches))
    sources = frozenset(name for each in wanted for name in each) - {"n", "capacity"}
    sql = _round_sql(bool(batches), sources)
    rows: Rows = execute(Call(sql, values, list, meanwhile=work.meanwhile))
    notes = [row for row in rows if row[-1]]
    return RoundResult(
        [row for row in rows if not row[-1]] if notes else rows,
        {row[QUEUE]: row[-1] for row in notes if row[JOB_ID] is None},
        {(row[JOB_ID], row[ATTEMPT]): row[-1] for row in notes if row[JOB_ID] is not None},
    )


def _batch(queue: str, settlements: Sequence[Settlement]) -> dict[str, object]:
    """Return the arguments of settle_batch, which is fastest for consecutive IDs and only acks."""
    job_ids, attempts, outcomes, errors, delays_s = zip(*sorted(settlements), strict=True)
    # The server parses array literals faster than JSON arrays.
    ids, numbers = ("{" + _to_json(column)[1:-1] + "}" for column in (job_ids, attempts))
    batch: dict[str, object] = {"queue": queue, "job_ids": ids, "attempts": numbers}
    if outcomes.count("ack") < len(outcomes):
        batch |= {"outcomes": outcomes, "errors": errors, "delays_s": delays_s}
    return batch


@cache
def _round_sql(settles: bool, sources: frozenset[str]) -> str:
    """Return the statement for a kind of round. `sources` are "queue", "outbox" or both.

    It names only the functions that it needs, because a role may not have been granted the others.
    Rows with a last column are not jobs, but reports of a stopped claim or an unsettled outcome.
    """
    # The planner expects 100 queues with 1000 rows each. The LIMIT, which does nothing, lowers that
    # to a tenth, far below the cost that triggers JIT compilation. A cast of $6 in each row would
    # make it reject the cached plan, so a subquery evaluates it once.
    columns = ", ".join(name if name in ("job_id", "attempt") else "NULL" for name in CLAIM_COLUMNS)
    settle = f"""
        SELECT {columns}, result
        FROM (
            SELECT * FROM json_to_recordset({"$7" if sources else "$1"}::text::json) AS batch(
                queue text, job_ids bigint[], attempts bigint[], outcomes text[], errors text[],
                delays_s bigint[])
            LIMIT (SELECT NULL::bigint)) o,
            alkstore.settle_batch(o.queue, o.job_ids, o.attempts, o.outcomes, o.errors, o.delays_s)
        WHERE result <> 'accepted'"""
    claims = [
        f"""
        SELECT {brief_claim_columns("(SELECT $6::bigint)")}, stopped_by
        FROM (
            SELECT {source} AS name, n, capacity
            FROM json_to_recordset($1::text::json) AS claim({source} text, n bigint, capacity bigint)
            WHERE {source} IS NOT NULL LIMIT (SELECT NULL::bigint)) w,
            alkstore.{"outbox_" * (source == "outbox")}claim_with_capacity(
                w.name, $2::text, w.n, w.capacity, $3::boolean, $4::text, $5::bigint)"""
        for source in sorted(sources)
    ]
    return " UNION ALL ".join([settle] * settles + claims)


def settle_unseen(
    instance: str, requests: Mapping[str, int], outcome: str
) -> Call[set[str]] | None:
    sql = """
        SELECT r.key FROM json_each_text($1::text::json) r, LATERAL (
            SELECT array_agg(job_id) AS ids, array_agg(attempt) AS attempts,
                array_agg($3::text) AS outcomes
            FROM alkstore.find_claims(r.key, $2::text, r.value::bigint, $3::text = 'heartbeat')
            HAVING count(*) > 0) c, alkstore.settle_batch(r.key, c.ids, c.attempts, c.outcomes) s
        WHERE s.result = 'locked'"""
    return Call(sql, (_to_json(requests), instance, outcome), lambda rows: {q for (q,) in rows})
