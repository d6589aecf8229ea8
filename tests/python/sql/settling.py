"""Compares one settle_batch of random outcomes with a call for each outcome, on PostgreSQL."""

from random import Random
from typing import Any

import psycopg

Outcome = tuple[int | None, int | None, str, str | None, int | None]

SETTLE = """
    SELECT result FROM alkstore.settle_batch(
        %s, %s::bigint[], %s::bigint[], %s::text[], %s::text[], %s::bigint[])"""
# The delays are whole hours or the backoff of a few seconds, so the clock need not stand still.
STATE = [
    """SELECT id, attempts, released, ready, worker_id, claimed_at, claim_expires_at IS NULL,
        retry_error, slot, tracked, due_at = '-infinity', due_at = run_at,
        round(extract(epoch FROM run_at - created_at) / 3600)
    FROM alkstore._job ORDER BY 1""",
    "SELECT id, retry_error, last_error FROM alkstore._dead_job ORDER BY 1",
    "SELECT job_id, attempt, outcome, error FROM alkstore._attempt ORDER BY 1, 2",
    "SELECT job_id, turn FROM alkstore._keyed_job ORDER BY 1",
]


def compare_with_single_outcomes(url: str, schema: str, seeds: range) -> None:
    with psycopg.connect(url) as connection, psycopg.connect(url) as other:

        def run(sql: str, *values: object, on: Any = connection) -> list[Any]:
            return list(on.execute(sql.replace("alkstore.", f"{schema}."), values))

        def effects(queue: str, batches: list[list[Outcome]], ids: list[int]) -> list[Any]:
            results = [
                row
                for batch in batches
                for row in run(SETTLE, queue, *map(list, zip(*batch, strict=True)))
            ]
            status = (
                "SELECT state, progress FROM unnest(%s::bigint[]) n, alkstore.get_status(NULL, n)"
            )
            found = [results, run(status, ids), *map(run, STATE)]
            connection.rollback()
            return found

        for seed in seeds:
            random, queue = Random(seed), f"settling {seed}" + "/tenant=t" * (seed % 2)
            claims = _claim_jobs(run, random, queue)
            ids = [job_id for job_id, _ in claims]
            connection.commit()
            for job_id in random.sample(ids, random.choice([0, 3])):
                mode = random.choice(["UPDATE", "KEY SHARE"])
                run(f"SELECT id FROM alkstore._job WHERE id = %s FOR {mode}", job_id, on=other)
            for _ in range(3):
                outcomes = _outcomes(random, claims)
                singly = effects(queue, [[each] for each in outcomes], ids)
                assert effects(queue, [outcomes], ids) == singly, (seed, outcomes)
            other.rollback()


def _claim_jobs(run: Any, random: Random, queue: str) -> list[tuple[int, int]]:
    if random.random() < 0.2:
        run("SELECT alkstore.set_history(%s, 3600)", queue)
    if random.random() < 0.3:
        run("SELECT alkstore.set_limit(%s, concurrency => 100)", queue)
    [(parent,)] = run("SELECT alkstore.enqueue('settling parents', '1')")
    enqueue = "SELECT alkstore.enqueue(%s, '1', max_attempts => %s, serial_key => %s)"
    names, keys = [queue] * 9 + ["settling other"], [None] * 8 + ["a", "b"]
    for _ in range(20):
        name = random.choice(names)
        [(job_id,)] = run(enqueue, name, random.choice([1, 3, 3, 3]), random.choice(keys))
        if random.random() < 0.2:
            add = "SELECT alkstore.add_children('settling parents', %s, %s, %s::bigint[])"
            run(add, parent, name, [job_id])
    claim = "SELECT job_id, attempt FROM alkstore.claim(%s, 'w', 99)"
    claims = run(claim, queue)
    run("SELECT alkstore.set_progress(%s, %s, %s, '1')", queue, *random.choice(claims))
    if random.random() < 0.5:
        run("SELECT alkstore.retry(%s, %s, %s, 'earlier', 0)", queue, *random.choice(claims))
        run("SELECT alkstore.cancel(%s, %s)", queue, random.choice(claims)[0])
        claims += run(claim, queue) + run(claim, "settling other")
    if random.random() < 0.2:
        run("SELECT alkstore.cancel_batch('settling parents', %s)", parent)
    return sorted(claims)


def _outcomes(random: Random, claims: list[tuple[int, int]]) -> list[Outcome]:
    kinds = random.choice(
        [
            ["retry"],
            ["ack"] * 3 + ["retry"],
            ["retry"] * 3 + ["ack", "fail", "release", "heartbeat"],
        ]
    )
    listed: list[tuple[int | None, int | None]] = [*claims]
    if random.random() < 0.5:
        listed += [*random.choices(claims, k=5), (None, 1), (claims[0][0], None)]
    if random.random() < 0.5:
        middle = listed[1:-1]
        listed[1:-1] = random.sample(middle, len(middle))
    outcomes: list[Outcome] = []
    for position, (job_id, attempt) in enumerate(listed):
        kind = random.choice(kinds)
        error = random.choice([None, f"error {position}"]) if kind == "retry" else None
        delay_s = random.choice([None, 0, 3600 * position]) if kind == "retry" else None
        outcomes.append((job_id, attempt, kind, error, delay_s))
    return sorted(outcomes, key=lambda each: each[2] != "ack")  # a batch applies its acks first
