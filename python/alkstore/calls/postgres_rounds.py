"""A worker's calls on PostgreSQL that concern many claims at once, each as one statement.

A round aborts itself by casting an explanatory text, which appears in the server log, to a type
that rejects it. This rolls it back without an explicit transaction, so it takes one round trip and
works behind any pooler.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import cache

from ..errors import Busy
from . import FETCH_BYTES, Call, Execute, Rows
from .arguments import queue_argument
from .postgres_columns import brief_claim_columns
from .rounds import Claim, ClaimRefused, Round, RoundRolledBack

# The SQLSTATEs of the casts with which a round aborts itself.
_INVALID_BIGINT, _INVALID_INTERVAL = "22P02", "22007"
# How long a worker waits for a job row that another transaction has locked. Without a limit, one
# locked row would hold up the acks and heartbeats of all other jobs.
_LOCK_TIMEOUT = "200ms"
_FURTHER_ARGUMENTS = {
    "ack": "",
    "retry": ", o.error, o.delay_s",
    "fail": ", o.error",
    "release": ", o.delay_s",
}

_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), check_circular=False).encode


def run_round(execute: Execute, work: Round) -> Rows:
    """Payloads above their share of FETCH_BYTES are left out."""
    acks, others = work.outcomes
    values: list[object] = []
    if acks:
        batches = [(queue, *_arrays(claims)) for queue, claims in sorted(acks.items())]
        values.append(_to_json([{"queue": q, "ids": i, "attempts": a} for q, i, a in batches]))
        values.append(sum(map(len, acks.values())))
    if others:
        values.append(_to_json([settlement._asdict() for settlement in sorted(others)]))
    # Claims of a limited queue hold its lock until the commit, so all workers use the same order.
    wanted = [{**queue_argument(queue), "n": n} for queue, n in sorted(work.wanted.items())]
    if wanted:
        values += (_to_json(wanted), work.worker_id, FETCH_BYTES // sum(work.wanted.values()))
        values += work.load or ()
    sql = _round_sql(
        bool(acks),
        frozenset(settlement.call for settlement in others),
        frozenset(name for each in wanted for name in each) - {"n"},
        work.load is not None,
    )
    try:
        rows: Rows = execute(Call(sql, values, list, meanwhile=work.meanwhile))
    except Exception as error:
        sqlstate = getattr(error, "sqlstate", None)
        if work.outcomes and sqlstate == _INVALID_BIGINT:
            raise RoundRolledBack from error
        if work.load and sqlstate == _INVALID_INTERVAL:
            raise ClaimRefused from error
        raise
    return rows if wanted else []


@cache
def _round_sql(
    has_acks: bool, calls: frozenset[str], sources: frozenset[str], has_load: bool
) -> str:
    """Return the statement for a kind of round. `sources` are "queue", "outbox" or both.

    It names only the functions that it needs, because a role may not have been granted the others.
    """
    numbers = iter(range(1, 10))

    def parameter(type_name: str) -> str:
        return f"${next(numbers)}::{type_name}"

    accepted = []
    if has_acks:
        accepted.append(f"""(
            SELECT sum(alkstore.ack_batch(a.queue, a.ids::bigint[], a.attempts::bigint[]))
            FROM json_to_recordset({parameter("text")}::json)
                a (queue text, ids text, attempts text)) = {parameter("bigint")}""")
    if calls:
        cases = " ".join(
            f"WHEN '{call}' THEN alkstore.{call}(o.queue, o.job_id, o.attempt{further})"
            for call, further in _FURTHER_ARGUMENTS.items()
            if call in calls
        )
        accepted.append(f"""(
            SELECT bool_and(CASE o.call {cases} END >= o.is_required)
            FROM json_to_recordset({parameter("text")}::json) o (
                call text, queue text, job_id bigint, attempt bigint, error text, delay_s bigint,
                is_required boolean))""")
    settle = f"""
        SELECT (CASE WHEN {" AND ".join(accepted)} THEN '0'
            ELSE 'an outcome was rejected; resending' END)::bigint AS zero
        FROM (SELECT set_config('lock_timeout', '{_LOCK_TIMEOUT}', true) OFFSET 0) t"""
    if not sources:
        return settle

    # The claims' `n` depends on the outcomes, so that those are sent first.
    steps = [f"settled AS MATERIALIZED ({settle})"] if accepted else []
    n = "w.n + (SELECT zero FROM settled)" if accepted else "w.n"
    wanted, worker_id, max_bytes = parameter("text"), parameter("text"), parameter("bigint")
    # The planner expects 100 queues with 1000 jobs each. A cast of `max_bytes` in each of the rows
    # would make it reject the cached plan, so a subquery evaluates it once. The LIMIT, which does
    # nothing, lowers the estimate to a tenth, far below the cost that triggers JIT compilation.
    claim = " UNION ALL ".join(
        f"""
        SELECT {brief_claim_columns(f"(SELECT {max_bytes})")}
        FROM (
            SELECT w.{source} AS name, w.n FROM json_to_recordset({wanted}::json)
                w ({source} text, n bigint)
            WHERE w.{source} IS NOT NULL LIMIT (SELECT NULL::bigint)) w,
            alkstore.{"outbox_" * (source == "outbox")}claim(w.name, {worker_id}, {n})"""
        for source in sorted(sources)
    )
    if has_load:
        # A router cannot roll back what its shard has done, so a refusal also releases the jobs.
        steps.append(f"c AS MATERIALIZED ({claim})")
        claim = f"""
            SELECT * FROM c WHERE interval '0' = (
                SELECT CASE
                    WHEN count(*) > {parameter("bigint")}
                        AND bool_or(max_attempts = 1 OR serial_key IS NOT NULL OR limited)
                      OR bool_or(alone) AND ({parameter("boolean")} OR count(*) > 1)
                    THEN 'the worker is at capacity; jobs released: '
                        || (SELECT count(alkstore.release(queue, job_id, attempt)) FROM c)
                    ELSE '0' END
                FROM c)::interval"""
    return f"WITH {', '.join(steps)} {claim}" if steps else claim


def update_claims(
    execute: Execute,
    name: str,
    queue: str,
    claims: Sequence[Claim],
    lock_timeout: str = _LOCK_TIMEOUT,
) -> dict[Claim, bool]:
    """Update all claims in one statement, or one by one if that times out on a locked row.

    The separate statements use a much shorter timeout, so that locked rows do not hold up the
    others. The timeout is local to the statement's transaction, so it is safe behind a pooler.
    """
    sql = f"""
        WITH timeout AS MATERIALIZED (SELECT set_config('lock_timeout', $1::text, true))
        SELECT c.job_id, c.attempt, alkstore.{name}($2::text, c.job_id, c.attempt)
        FROM timeout, unnest($3::bigint[], $4::bigint[]) AS c(job_id, attempt)"""
    call = Call(sql, (lock_timeout, queue, *_arrays(claims)), _results_by_claim)
    try:
        return execute(call)
    except Busy:
        separate = (
            [update_claims(execute, name, queue, [c], "10ms") for c in claims]
            if len(claims) > 1
            else []
        )
        return {claim: valid for results in separate for claim, valid in results.items()}


def _arrays(claims: Sequence[Claim]) -> list[str]:
    """Return the job IDs and the attempts as array literals, which are faster to send than lists.

    They are sorted by ID. ack_batch locks rows in that order, and has a fast path for consecutive
    IDs.
    """
    return ["{" + _to_json(column)[1:-1] + "}" for column in zip(*sorted(claims), strict=True)]


def _results_by_claim(rows: Rows) -> dict[Claim, bool]:
    return {(job_id, attempt): valid for job_id, attempt, valid in rows}
