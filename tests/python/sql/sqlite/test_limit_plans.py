"""[plans] The cost of calls on a limited queue on SQLite does not grow with its backlog."""

from contextlib import closing
from typing import Any

import pytest

from tests.python.helpers.sqlite_costs import STATISTICS
from tests.python.sql.sqlite_plans import CLAIM, DELAYED, NEXT_DUE, READY, Database, by_id

pytestmark = pytest.mark.slow

USAGE = "SELECT held_by FROM alkstore_limit_usage"
# For each limit: the arguments of set_limit, and next_due once eight jobs are claimed.
LIMITS = {"concurrency": ("8, NULL, NULL", 1000000301), "rate": ("NULL, 8, 1", 1000000001)}


@pytest.mark.parametrize("limit", LIMITS)
def test_calls_cost_the_same_behind_any_backlog(limit: str) -> None:
    arguments, next_due = LIMITS[limit]
    calls: dict[str, tuple[str, list[Any]]] = {
        "last allowed claim": (CLAIM.format(n=9), [("8",)]),
        "held claim": (CLAIM.format(n=9), [(None,)]),
        "next_due": (NEXT_DUE, [(next_due,)]),
        "limit_usage": (USAGE, [(limit,)]),
        "ack": (by_id("ack", 1), [(1,)]),
        "snooze": (by_id("release", 2, ", delay_s", ", 60"), [(2,)]),
    }
    database = Database()
    database.connection.execute(f"INSERT INTO alkstore_set_limit VALUES ('q', {arguments})")
    database.store(READY, 100)
    database.store(DELAYED, 100)
    database.steps(CLAIM.format(n=7))
    hundred = database.costs(calls)
    database.store(READY, 100_000)
    database.store(DELAYED, 100_000)
    assert database.costs(calls) == hundred
    del calls["next_due"]  # its search for queue names does not force an index
    for statistics in STATISTICS.values():
        database.mislead(statistics)
        misled = database.costs(calls)
        assert [name for name, steps in misled.items() if steps > hundred[name] + 150] == []
    database.connection.close()


TENANT_CLAIM = CLAIM.format(n=1).replace("'q'", "'q/tenant=1'")


def test_a_shared_limit_costs_the_same_with_any_number_of_tenants() -> None:
    """[shared-limit]"""

    def among(tenants: int) -> dict[str, int]:
        database = Database()
        database.store(READY, tenants)
        database.connection.execute("""
            UPDATE __alkstore_job_2 SET queue = 'q/tenant=' || id;
            INSERT INTO alkstore_set_limit(queue, concurrency)
            SELECT queue, 9 FROM __alkstore_job_2;
            INSERT INTO alkstore_set_shared_limit(queue, concurrency) VALUES ('q', 1)""")
        next_due = "SELECT next_due FROM __alkstore_next_due_of WHERE queues = json_array('{}')"
        calls: dict[str, tuple[str, list[Any]]] = {
            "claim": (TENANT_CLAIM, [("1",)]),
            "held claim": (TENANT_CLAIM.replace("=1", "=2"), [(None,)]),
            "next_due": (next_due.format("q/tenant=2"), [(1000000301,)]),
        }
        with closing(database.connection):
            return database.costs(calls)

    assert among(10_000) == among(10)


def test_a_sweep_does_not_make_a_tenant_reread_its_delayed_jobs() -> None:
    database = Database()
    database.store(READY, 2)
    database.store(DELAYED, 10_000)
    database.connection.execute(f"""
        UPDATE __alkstore_job_2 SET queue = 'q/tenant=1';
        INSERT INTO alkstore_set_limit(queue, concurrency) VALUES ('q/tenant=', 1);
        {TENANT_CLAIM};
        INSERT INTO alkstore_ack(queue, job_id, attempt) VALUES ('q/tenant=1', 1, 1);
        INSERT INTO alkstore_sweep_expired(queue) VALUES ('q')""").fetchall()
    assert database.costs({"claim": (TENANT_CLAIM, [("2",)])})["claim"] < 3000
    database.connection.close()
