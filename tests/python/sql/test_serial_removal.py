"""[cancel-batch] [erase-tenant] Each step leaves only the oldest jobs of a serial key."""

import psycopg
import pytest

from tests.python.helpers.postgres_costs import fresh_session
from tests.python.helpers.sqlite_costs import StepCounter

pytestmark = pytest.mark.slow

QUEUE = "q/tenant=a"
CALLS = ("cancel_batch{}('p', 1, 10)", "erase_tenant{}('a', 10)")


def add_tree(store, depth, jobs):
    """Nest `depth` batches in job 1, and spread the jobs of one serial key over them."""
    queue, children = store.queue("p"), store.queue(QUEUE)
    parents = queue.enqueue_batch(range(depth + 1))
    ids = children.enqueue_batch(range(jobs), serial_key="k")
    for level, parent in enumerate(parents):
        queue.add_children(parent, QUEUE, ids[level :: depth + 1])
        if level:
            queue.add_children(parent - 1, "p", [parent])
    return ids


def remaining(store, ids):
    return [job_id for job_id in ids if store.queue(QUEUE).get_job(job_id)]


def test_a_deep_tree_behind_the_children_of_another_batch(store):
    ids = add_tree(store, 36, 40)
    queue = store.queue("p")
    other = queue.enqueue(0)
    queue.add_children(other, "p", queue.enqueue_batch(range(1100)))
    total = 0
    for _ in range(200):
        cancelled, done = store._engine.execute(store._calls.cancel_batch("p", 1, 7))
        total += cancelled
        if cancelled:
            left = remaining(store, ids)
            assert left == ids[: len(left)]
    assert (total, done) == (77, True)


@pytest.mark.parametrize("engine", ["postgres"])
@pytest.mark.parametrize("depth", [0, 2])
@pytest.mark.parametrize("call", CALLS)
def test_a_locked_job_keeps_its_predecessors(store, target, call, depth):
    ids = add_tree(store, depth, 6)
    step = f"SELECT done FROM alkstore.{call.format('')}"
    with psycopg.connect(target, autocommit=True) as operator, psycopg.connect(target) as other:
        other.execute("SELECT FROM alkstore._job WHERE id = %s FOR UPDATE", [ids[2]])
        assert operator.execute(step).fetchone() == (False,)
        assert remaining(store, ids) == ids[:3]
        other.rollback()
        assert operator.execute(step).fetchone() == (True,)
        assert remaining(store, ids) == []


@pytest.mark.parametrize("engine", ["postgres"])
@pytest.mark.parametrize("call", CALLS)
def test_the_child_of_a_locked_parent_keeps_its_predecessors(store, target, call):
    ids = add_tree(store, 0, 2)
    parents = store.queue("p/tenant=a")
    parent = parents.enqueue(0)
    ids.append(store.queue(QUEUE).enqueue(0, serial_key="k"))
    parents.add_children(parent, QUEUE, ids[2:])
    store.queue("p").add_children(1, parents.name, [parent])
    with psycopg.connect(target, autocommit=True) as operator, psycopg.connect(target) as other:
        other.execute("SELECT FROM alkstore._job WHERE id = %s FOR UPDATE", [parent])
        assert operator.execute(f"SELECT * FROM alkstore.{call.format('')}").fetchone() == (
            0,
            False,
        )


def test_a_step_costs_the_same_for_any_number_of_serial_jobs_on_sqlite():
    database = StepCounter()
    add = "INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)"
    database.connection.execute(f"""
        INSERT INTO alkstore_enqueue(queue, payload) VALUES ('p', '1'), ('p', '2');
        {add} VALUES ('p', 1, 'p', 2)""")

    def costs(jobs):
        database.connection.execute(f"""
            INSERT INTO alkstore_enqueue(queue, payload, serial_key)
            SELECT '{QUEUE}', '0', 'k' FROM json_each('{[0] * jobs}');
            {add} SELECT 'p', 2, queue, job_id FROM alkstore_jobs WHERE job_id > 2""")
        calls = {call: (f"INSERT INTO alkstore_{call.format(' VALUES ')}", []) for call in CALLS}
        return database.costs(calls)

    few, many = costs(2500), costs(10_000)
    assert all(many[call] <= 1.3 * few[call] for call in CALLS), (few, many)


def test_a_step_costs_the_same_for_any_number_of_serial_jobs_on_postgres(databases):
    def costs(jobs):
        session.run(f"""
            SELECT alkstore.add_children('p', 2, '{QUEUE}', ARRAY(
              SELECT alkstore.enqueue_batch('{QUEUE}', '{[0] * jobs}', serial_key => 'k')))""")
        pages = {}
        for call in CALLS * 2:  # the first round plans the statements
            with session.connection.transaction(force_rollback=True):
                pages[call] = session.pages(f"SELECT alkstore.{call.format('')}")
        return pages

    with fresh_session(databases) as session:
        session.run("SELECT alkstore.enqueue_batch('p', '[1, 2]')")
        session.run("SELECT alkstore.add_children('p', 1, 'p', '{2}')")
        few, many = costs(2500), costs(10_000)
    assert all(many[call] <= 1.3 * few[call] for call in CALLS), (few, many)
