"""A job that is cancelled while it runs, behind a router."""

from contextlib import closing

import pytest
from psycopg.errors import ObjectNotInPrerequisiteState as Refused

from tests.harness.front import rows
from tests.python.helpers.clock import Clock
from tests.python.helpers.notifications import Listener

TENANT = "'b/tenant=x'"  # on shard 0, which is also the home of b


def cancel_running_job(router: str, queue: str) -> int:
    rows(router, f"SELECT alkstore.enqueue({queue}, '1', serial_key => 'k')")
    [(job_id,)] = rows(router, f"SELECT job_id FROM alkstore.claim({queue}, 'w')")
    assert rows(router, f"SELECT alkstore.cancel({queue}, {job_id})") == [(True,)]
    return int(job_id)


def test_a_refused_outcome_wakes_workers(pg_url: str) -> None:
    for call in (
        *(f"{name}('b', {{}}, 1)" for name in ("ack", "retry", "release", "fail")),
        *(f"{name}('b', ARRAY[{{}}], ARRAY[1])" for name in ("ack_batch", "settle_batch")),
        "ack_jobs(ARRAY['b'], ARRAY[{}], ARRAY[1])",
    ):
        job_id = cancel_running_job(pg_url, "'b'")
        with closing(Listener(pg_url, "b")) as listener:
            rows(pg_url, f"SELECT alkstore.{call.format(job_id)}")
            assert (call, listener.wakes()) == (call, ["b"])
        assert rows(pg_url, "TABLE alkstore._jobs_by_stand_in") == []


def test_a_tenant_moves_only_after_the_lease_of_its_cancelled_job(pg_url: str) -> None:
    clock, move = Clock(pg_url), f"SELECT alkstore_front.move_tenant({TENANT}, 1)"
    rows(pg_url, "SELECT alkstore_front.spread_tenants('b')")
    cancel_running_job(pg_url, TENANT)
    with pytest.raises(Refused, match="shard 0 holds a stopping job of the tenant"):
        rows(pg_url, move)
    clock.advance(301)
    assert rows(pg_url, move) == [(True,)]
