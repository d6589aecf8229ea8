"""An upgrade from 0.32.0 keeps every stored limit, and starts no job early."""

import sqlite3
from contextlib import closing

import psycopg
import pytest

import alkstore
from tests.harness import releases

pytestmark = pytest.mark.slow

NONE, ONE, HOURLY, DAILY = None, (1, None, None), (None, 1, 3600), (None, 1, 86400)
# The arguments of set_limit and set_shared_limit for each queue.
LIMITS = {
    "plain slot": (ONE, NONE),
    "shared slot": (NONE, ONE),
    "shared rate": (NONE, HOURLY),
    "slower plain rate": (DAILY, HOURLY),
    "slower shared rate": (HOURLY, DAILY),
    "one of each": (ONE, (None, 1_000_000, 1)),
}


def stored_by_0_32_0(engine):
    """Return a script that sets the limits, and claims one job of a tenant in each queue."""
    script = releases.installer("0.32.0", engine)
    for queue, (plain, shared) in LIMITS.items():
        for call, columns, values in [
            ("set_limit", "concurrency, rate, per_s", (queue, *(plain or [None] * 3))),
            ("set_shared_limit", "concurrency, rate, per_s", (queue, *(shared or [None] * 3))),
            ("enqueue", "payload", (f"{queue}/tenant=a", "1")),
            ("claim", "worker_id", (f"{queue}/tenant=a", "w")),
        ]:
            row = repr(values).replace("None", "NULL")
            if engine == "postgres":
                script += f"\nSELECT alkstore.{call}{row};"
            else:
                script += f"\nINSERT INTO alkstore_{call}(queue, {columns}) VALUES {row};"
    return script


def test_stored_limits_cover_the_claims_from_before_the_upgrade(engine, request):
    if engine == "postgres":
        target = str(request.getfixturevalue("empty_pg_url"))
        with psycopg.connect(target, autocommit=True) as connection:
            connection.execute(stored_by_0_32_0(engine).encode())
    else:
        target = str(request.getfixturevalue("sqlite_path"))
        with closing(sqlite3.connect(target, isolation_level=None)) as database:
            database.executescript(stored_by_0_32_0(engine))
    assert alkstore.install(target)
    with alkstore.open(target) as store:
        for name, limits in LIMITS.items():
            queue = store.queue(name)
            assert (queue.get_limit(), queue.get_shared_limit()) == limits
            for each in (queue, queue.tenant("b")):
                each.enqueue(2)
                assert each.claim_one("w") is None, each.name
            queue.set_limit()
            queue.set_shared_limit()
            assert queue.claim_one("w"), name
