"""[get-status] [progress] [result] A job is read or reports progress while it is being ended."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

QUEUE = "'q/tenant=t'"
PROGRESS = f"alkstore.set_progress({QUEUE}, 2, 1, '50')"
WAITING_ENDS = {
    "ack": f"alkstore.ack({QUEUE}, 2, 1)",
    "ack_batch": f"alkstore.ack_batch({QUEUE}, '{{2}}', '{{1}}') = 1",
    "cancel": f"alkstore.cancel({QUEUE}, 2)",
    "cancel_batch": f"done FROM alkstore.cancel_batch({QUEUE}, 2)",
}
SKIPPING_ENDS = {
    "settle_batch": f"s::text ~ 'accepted' FROM alkstore.settle_batch({QUEUE}, '{{2}}', '{{1}}') s",
    "erase_tenant": "done FROM alkstore.erase_tenant('t')",
}
ENDS = WAITING_ENDS | SKIPPING_ENDS


def select(connection, query):
    return connection.execute(f"SELECT {query}".encode()).fetchall()


@pytest.fixture
def first(pg_url):
    """A session in a database in which job 1 is pending and job 2 is running."""
    with psycopg.connect(pg_url, autocommit=True) as connection:
        select(connection, f"alkstore.enqueue('p', '1'), alkstore.enqueue({QUEUE}, '2')")
        select(connection, f"alkstore.claim({QUEUE}, 'w')")
        yield connection


@pytest.fixture
def second(pg_url):
    with psycopg.connect(pg_url, autocommit=True) as connection:
        yield connection


def run_behind(first, held, second, blocked):
    """Return the result of `blocked`, which has to wait for the transaction of `held`."""
    is_blocked = f"pg_blocking_pids({second.info.backend_pid}) <> '{{}}'"
    with ThreadPoolExecutor(1) as pool, first.transaction():
        assert select(first, held) == [(True,)]
        call = pool.submit(select, second, blocked)
        until(lambda: select(first, is_blocked) == [(True,)])
    return call.result()


@pytest.mark.parametrize("end", ENDS)
def test_progress_that_waited_for_the_end_of_its_job_is_refused(first, second, end):
    assert run_behind(first, ENDS[end], second, PROGRESS) == [(False,)]
    assert select(first, "* FROM alkstore._status") == []


@pytest.mark.parametrize("end", WAITING_ENDS)
def test_an_end_that_waited_for_progress_deletes_it(first, second, end):
    assert run_behind(first, PROGRESS, second, ENDS[end]) == [(True,)]
    assert select(first, "* FROM alkstore._status") == []


@pytest.mark.parametrize("end", SKIPPING_ENDS)
def test_an_end_that_cannot_wait_for_progress_deletes_it_later(first, second, end):
    with first.transaction():
        select(first, PROGRESS)
        assert select(second, ENDS[end]) == [(False,)]
    assert select(second, ENDS[end]) == [(True,)]
    assert select(first, "* FROM alkstore._status") == []


def test_an_ack_that_waited_for_the_result_keeps_it(first, second):
    select(first, "alkstore.set_history('q', 600)")
    run_behind(first, f"alkstore.set_result({QUEUE}, 2, 1, '7')", second, ENDS["ack"])
    assert select(first, "state, result FROM alkstore.get_status(NULL, 2)") == [("succeeded", 7)]


def test_an_ack_whose_snapshot_predates_the_progress_of_a_child_fails(first, second):
    select(first, f"alkstore.add_children('p', 1, {QUEUE}, '{{2}}')")
    second.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT")
    select(first, PROGRESS)
    with pytest.raises(psycopg.errors.SerializationFailure):
        select(second, ENDS["ack"])


def test_a_job_that_dies_is_revived_and_ends_is_never_unknown(first, second):
    select(first, "alkstore.set_history('q', 600)")
    followed = [(1, None)]

    def work():
        for result in [7, None] * 20:
            [(job_id,)] = select(first, "alkstore.enqueue('q', '0')")
            followed.append((job_id, result))
            calls = ["claim('q', 'w')", "fail('q', {}, 1)", "revive('q', {})", "claim('q', 'w')"]
            if result:
                calls.append("set_result('q', {}, 2, '7')")
            for call in [*calls, "ack('q', {}, 2)"]:
                select(first, "alkstore." + call.format(job_id))

    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(work)
        while not worker.done():
            job_id, result = followed[-1]
            statuses = f"generate_series(1, 20) n, alkstore.get_status(NULL, {job_id} + 0 * n)"
            assert set(select(second, f"state, result FROM {statuses}")) <= {
                *(("waiting", None), ("running", None), ("dead", None), ("succeeded", result))
            }
        worker.result()
