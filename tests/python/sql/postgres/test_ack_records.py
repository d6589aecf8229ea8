"""Tests that an ack which waits for a lock records every job that it deletes."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

import alkstore
from tests.model.drivers import Postgres
from tests.model.history import Record
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow


def test_ack_batch_deletes_only_the_jobs_that_it_records(empty_pg_url: str) -> None:
    """The first job's lease looks expired until a heartbeat commits during the batch's wait."""
    alkstore.install(empty_pg_url)
    with (
        ThreadPoolExecutor(1) as pool,
        closing(Postgres(empty_pg_url)) as acker,
        closing(Postgres(empty_pg_url)) as holder,
    ):
        acker.script(acker.FROZEN_CLOCK)
        acker.set_now(1000)
        acker.set_history("q", 3600)
        for timeout_s in (10, 100):
            acker.enqueue("q", "1", {"visibility_timeout_s": timeout_s})
        short, long = (row[0] for row in acker.claim("q", "w", 2))
        [(pid,)] = acker.run("SELECT pg_backend_pid()")
        holder.run("BEGIN")
        for id in (short, long):
            assert holder.settle("heartbeat", "q", id, 1, 100)
        acker.set_now(1020)

        accepted = pool.submit(acker.ack_batch, "q", [short, long], [1, 1])
        until(lambda: holder.run("SELECT pg_blocking_pids(%s::int)", pid) != [([],)])
        holder.run("COMMIT")

        assert accepted.result() == 1
        assert [(r.job_id, r.outcome) for r in map(Record._make, acker.history())] == [
            (long, "done")
        ]
        assert [row[0] for row in acker.jobs()] == [short]
