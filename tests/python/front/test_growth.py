"""Spreading a queue that is in use, and adding shards, with one router or several."""

import itertools
import subprocess
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest
from psycopg import errors
from psycopg.conninfo import make_conninfo

from tests.harness import front
from tests.harness.front import rows
from tests.python.conftest import Databases
from tests.python.helpers.outage import outage
from tests.python.helpers.waiting import until

NEAR, FAR = "b/tenant=x", "b/tenant=v"  # hashed to shard 0 of 2, which is the home of b, and to 1
SPREAD = "SELECT alkstore_front.spread_tenants('b')"
GATHER = "SELECT alkstore_front.gather_tenants('b')"
PATIENT = "ALTER FUNCTION alkstore_front.place_tenants SET lock_timeout = '1min'"
HASH = "('x' || left(md5(name), 8))::bit(32)::bigint"
OWN = "CREATE OR REPLACE FUNCTION alkstore_front.shard(name text) RETURNS bigint RETURN "


@pytest.fixture
def third(databases: Databases) -> Iterator[str]:
    name = databases.create(databases.template)
    yield databases.url(name)
    databases.drop(name)


@pytest.fixture
def unlisted(pg_url: str, empty_pg_url: str) -> list[str]:
    rows(pg_url, PATIENT)
    restore(pg_url, empty_pg_url)
    return [pg_url, empty_pg_url]


@pytest.fixture
def routers(unlisted: list[str]) -> list[str]:
    list_routers(unlisted)
    return unlisted


def restore(source: str, target: str) -> None:
    front.psql(target, subprocess.check_output(["pg_dump", source], text=True))


def list_routers(urls: list[str]) -> None:
    options = ", ".join(
        f"p{n} '{make_conninfo(url, sslmode='disable')}'" for n, url in enumerate(urls)
    )
    for url in urls:
        rows(
            url, f"CREATE SERVER alkstore_routers FOREIGN DATA WRAPPER plproxy OPTIONS ({options})"
        )
        rows(url, "CREATE USER MAPPING FOR CURRENT_USER SERVER alkstore_routers")


def add_shard(router: str, shard: str) -> None:
    [(options,)] = rows(
        router, "SELECT srvoptions FROM pg_foreign_server WHERE srvname = 'alkstore'"
    )
    if "modular_mapping=1" not in options:
        rows(router, "ALTER SERVER alkstore OPTIONS (ADD modular_mapping '1')")
    n = sum(option.startswith("p") for option in options)
    rows(
        router,
        f"ALTER SERVER alkstore OPTIONS (ADD p{n} '{make_conninfo(shard, sslmode='disable')}')",
    )
    front.psql(router, front.psql(shard, f"\\i '{front.GENERATOR}'"))
    rows(router, PATIENT)


def enqueue(url: str, queue: str) -> int:
    """Enqueue a job and return its shard."""
    return rows(url, f"SELECT alkstore.enqueue('{queue}', '1')")[0][0] // 10**14


def enqueue_each(url: str, prefix: str, tenants: int = 30) -> list[int]:
    each = f"alkstore.enqueue('b/tenant={prefix}' || i, '1') FROM generate_series(1, {tenants}) i"
    return [job_id // 10**14 for (job_id,) in rows(url, f"SELECT {each}")]


def findings(url: str) -> list[str]:
    query = "SELECT finding FROM alkstore.doctor WHERE finding ~ 'place|disagree'"
    return [finding for (finding,) in rows(url, query)]


def warnings_of(url: str, statement: str) -> str:
    messages: list[str] = []
    with psycopg.connect(url) as connection:
        connection.add_notice_handler(lambda notice: messages.append(notice.message_primary))
        connection.execute(statement)
    return "\n".join(messages)


@contextmanager
def switch_fails(url: str) -> Iterator[None]:
    rows(url, "ALTER FUNCTION alkstore_front.step_switch RENAME TO missing")
    with pytest.raises(errors.UndefinedFunction):
        yield
    rows(url, "ALTER FUNCTION alkstore_front.missing RENAME TO step_switch")


@pytest.mark.slow
def test_a_queue_grows_from_one_shard_to_three(pg_url: str, empty_pg_url: str, third: str) -> None:
    first, second = front.shards_of(pg_url)
    router = empty_pg_url
    front.make(router, [first])
    placed = {"a": enqueue_each(router, "a")}
    add_shard(router, second)
    assert rows(router, SPREAD) == [(True,)]
    placed["b"] = enqueue_each(router, "b")
    add_shard(router, third)
    placed["c"] = enqueue_each(router, "c")
    assert [set(shards) for shards in placed.values()] == [{0}, {0, 1}, {0, 1}]
    assert rows(router, SPREAD) + rows(router, SPREAD) == [(True,), (False,)]
    assert {prefix: enqueue_each(router, prefix) for prefix in placed} == placed
    counts = Counter(enqueue_each(router, "new", 900))
    assert all(250 <= counts[shard] <= 350 for shard in range(3))
    assert findings(router) == []


def test_adding_a_shard_does_not_wait_for_open_transactions(pg_url: str, third: str) -> None:
    rows(pg_url, SPREAD)
    [(name,)] = rows(pg_url, "SELECT current_database()")
    rows(pg_url, f"ALTER DATABASE {name} SET lock_timeout = '5s'")
    views = rows(pg_url, "SELECT viewname FROM pg_views WHERE schemaname = 'alkstore'")
    work = f"SELECT alkstore.claim('{FAR}', 'w');" + "".join(
        f"TABLE alkstore.{v};" for (v,) in views
    )
    with psycopg.connect(pg_url) as worker:
        worker.execute(work)
        add_shard(pg_url, third)
        worker.execute(work)
    assert rows(pg_url, "SELECT alkstore_front.shards()") == [([0, 1, 2],)]


def test_an_old_snapshot_cannot_miss_a_pin(pg_url: str) -> None:
    enqueue(pg_url, FAR)
    with psycopg.connect(pg_url, autocommit=True) as old:
        old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        rows(pg_url, SPREAD)
        with pytest.raises(errors.SerializationFailure, match="placement of 'b' has changed"):
            old.execute(f"SELECT alkstore.enqueue('{FAR}', '1')")


def test_a_dump_keeps_pins_but_not_their_names(pg_url: str, empty_pg_url: str) -> None:
    enqueue(pg_url, FAR)
    rows(pg_url, SPREAD)
    restore(pg_url, empty_pg_url)
    assert enqueue(empty_pg_url, FAR) == 0
    assert findings(empty_pg_url) == []
    assert FAR not in subprocess.check_output(["pg_dump", pg_url], text=True)


def test_a_function_that_places_tenants_is_honored(pg_url: str, third: str) -> None:
    add_shard(pg_url, third)
    named = " ".join(f"WHEN 'b/tenant=vip{n}' THEN 0" for n in range(1, 31))
    rows(pg_url, f"{OWN} CASE name {named} ELSE {HASH} % 2 END; {SPREAD}")
    assert set(enqueue_each(pg_url, "vip")) == {0}
    assert set(enqueue_each(pg_url, "other")) == {0, 1, 2}
    for test in ("name LIKE '%=eu%'", "starts_with(name, 'b/tenant=eu')", "name ~ 'eu'"):
        own = f"{OWN} CASE WHEN {test} THEN 1 ELSE {HASH} % 2 END"
        assert "does not seem to use every shard" in warnings_of(pg_url, f"{own}; {SPREAD}")
        assert set(enqueue_each(pg_url, f"eu{len(test)}-")) == {1}
    placed = enqueue_each(pg_url, "us")
    assert warnings_of(pg_url, f"{own.replace('% 2', '% 3')}; {SPREAD}") == ""
    assert enqueue_each(pg_url, "us") == placed
    assert set(enqueue_each(pg_url, "new")) == {0, 1, 2}


def test_an_unlisted_router_is_reported_until_it_agrees(unlisted: list[str]) -> None:
    first, second = unlisted
    enqueue_each(first, "old")
    rows(first, SPREAD)
    placed = enqueue_each(first, "new")
    assert (findings(first), findings(second)) == ([], ["routers disagree"])
    assert warnings_of(second, SPREAD) == ""
    assert findings(first) == findings(second) == []
    assert (enqueue_each(second, "old"), enqueue_each(second, "new")) == ([0] * 30, placed)


def test_listing_the_routers_ends_a_disagreement(unlisted: list[str]) -> None:
    first, second = unlisted
    enqueue(first, FAR)
    rows(first, SPREAD)
    rows(first, f"SELECT alkstore.cancel('{FAR}', 1)")
    assert "another router has placed" in warnings_of(second, SPREAD)
    assert findings(first) == ["routers disagree"]
    list_routers(unlisted)
    assert enqueue(second, FAR) == 1
    with pytest.raises(errors.ObjectNotInPrerequisiteState, match=f"'{FAR}' on different shards"):
        rows(second, SPREAD)
    rows(second, f"SELECT alkstore.cancel('{FAR}', {10**14 + 1})")
    rows(second, SPREAD)
    assert [(enqueue(url, FAR), findings(url)) for url in unlisted] == [(0, [])] * 2


def test_a_first_enqueue_on_another_router_decides_the_shard(routers: list[str]) -> None:
    first, second = routers
    with ThreadPoolExecutor() as pool, psycopg.connect(second) as producer:
        producer.execute(f"SELECT alkstore.enqueue('{NEAR}', '1')")
        spreading = pool.submit(rows, first, SPREAD)
        waiting = "SELECT FROM pg_locks WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))"
        until(lambda: producer.execute(waiting).rowcount)
        with pytest.raises(errors.LockNotAvailable, match="another router is changing"):
            rows(second, GATHER)
        producer.execute(f"SELECT alkstore.enqueue('{FAR}', '1')")
    assert spreading.result() == [(True,)]
    assert [enqueue(url, FAR) for url in routers] == [0, 0]


@pytest.mark.slow
def test_an_interrupted_change_holds_only_new_tenants(routers: list[str], third: str) -> None:
    first, second = routers
    enqueue_each(first, "old")
    with switch_fails(second):
        rows(first, SPREAD)
    rows(second, "UPDATE alkstore_front.placement SET held_at = held_at - interval '1 minute'")
    assert enqueue(first, FAR) == 1
    with pytest.raises(errors.ObjectNotInPrerequisiteState, match="is unfinished"):
        rows(first, GATHER)
    with pytest.raises(errors.SerializationFailure, match="is being changed"):
        enqueue(second, FAR)
    assert {enqueue(second, NEAR), *enqueue_each(second, "old")} == {0}
    assert "placement unfinished" in findings(second)
    for url in routers:
        add_shard(url, third)
    assert rows(second, SPREAD) == [(True,)]
    assert [(enqueue(url, FAR), findings(url)) for url in routers] == [(1, [])] * 2
    assert set(enqueue_each(first, "new")) == {0, 1, 2}
    with pytest.raises(
        errors.ObjectNotInPrerequisiteState, match=r"^router 0: shard \d holds jobs"
    ):
        rows(first, GATHER)


@pytest.mark.slow
def test_a_change_that_fails_leaves_no_hold(routers: list[str], third: str) -> None:
    first, second = routers
    with outage(second), pytest.raises(errors.ConnectionFailure):
        rows(first, SPREAD)
    rows(first, PATIENT.replace("1min", "200ms"))
    with psycopg.connect(second) as producer:
        producer.execute(f"SELECT alkstore.enqueue('{NEAR}', '1')")
        with pytest.raises(errors.LockNotAvailable):
            rows(first, SPREAD)
    assert [enqueue(url, FAR) for url in routers] == [0, 0]
    rows(second, SPREAD)
    assert rows(second, GATHER) + rows(second, GATHER) == [(True,), (False,)]
    for url in routers:
        assert rows(url, "TABLE alkstore_front.pin") == findings(url) == []
        assert set(enqueue_each(url, "new")) == {0}
    add_shard(first, third)
    with pytest.raises(errors.ObjectNotInPrerequisiteState, match="the routers differ"):
        rows(first, SPREAD)
    rows(second, "ALTER SERVER alkstore_routers OPTIONS (DROP p1)")
    with pytest.raises(errors.ObjectNotInPrerequisiteState, match="does not list this router"):
        rows(second, SPREAD)


@pytest.mark.slow
def test_no_tenant_is_split_while_two_routers_grow(routers: list[str], third: str) -> None:
    stop = threading.Event()
    numbers = itertools.count()
    placed: set[tuple[int, int]] = set()

    def produce(urls: list[str]) -> None:
        call = "SELECT alkstore.enqueue('b/tenant=' || %s, '1')"
        with (
            psycopg.connect(urls[0], autocommit=True) as one,
            psycopg.connect(urls[1], autocommit=True) as other,
        ):
            while not stop.wait(0.005):
                tenant = next(numbers)
                for connection in (one, other):
                    try:
                        [(job_id,)] = connection.execute(call, [tenant])
                    except errors.SerializationFailure:  # a slow machine can outlast the wait
                        continue
                    placed.add((tenant, job_id // 10**14))
                    connection.execute("SELECT FROM alkstore.limits, alkstore.queue_settings")

    def reach(shard: int) -> None:
        until(lambda: any(p.done() for p in producers) or shard in dict(placed.copy()).values())

    with ThreadPoolExecutor() as pool:
        producers = [pool.submit(produce, urls) for urls in (routers, routers[::-1])]
        try:
            reach(0)
            rows(routers[0], SPREAD)
            reach(1)
            for url in routers:
                add_shard(url, third)
            rows(routers[1], SPREAD)
            reach(2)
        finally:
            stop.set()
    for producer in producers:
        producer.result()
    routes = "SELECT i, alkstore_front.queue_shard('b/tenant=' || i) FROM generate_series(0, {}) i"
    for url in routers:
        assert placed <= set(rows(url, routes.format(next(numbers))))
