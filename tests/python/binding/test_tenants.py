"""The queues of tenants. The rules are tested in tests/sql."""

import asyncio
from contextlib import suppress
from http import HTTPStatus
from typing import Any
from uuid import UUID

import pytest

import alkstore
from alkstore import InvalidName, InvalidOption, Limit, Store
from tests.python.helpers.tiers import on_sqlite


def test_a_tenant_has_the_options_of_its_queue(store: Store) -> None:
    queue = store.queue("q", max_attempts=7)
    acme = queue.tenant("acme")
    acme.enqueue(1)
    queue.enqueue(2)
    job = acme.claim_one("w")
    assert (job.queue, job.tenant, job.max_attempts) == ("q/tenant=acme", "acme", 7)
    assert job.ack()
    assert queue.claim_one("w").tenant is None


def test_any_text_is_a_tenant(store: Store) -> None:
    tenants = [" ", '"\\', "%", "'; --", "1", "B", "a/tenant=b", "x" * 246, "{a,b}", "é", "😀"]
    queue = store.queue("q")
    for tenant in reversed(tenants):
        queue.tenant(tenant).enqueue(1)
    assert queue.active_tenants() == tenants
    assert [queue.tenant(tenant).claim_one("w").tenant for tenant in tenants] == tenants
    assert queue.active_tenants() == []


@on_sqlite
def test_an_integer_or_a_uuid_names_the_tenant_with_its_text(store: Store) -> None:
    queue = store.queue("q")
    for tenant in (0, HTTPStatus.OK, UUID(int=1)):
        queue.tenant(tenant).enqueue(1)
    assert queue.active_tenants() == ["0", "00000000-0000-0000-0000-000000000001", "200"]


@pytest.mark.parametrize(
    "tenant", ["", None, True, 4.0, b"a", "a\0", "\ud800", "x" * 247, "é" * 124]
)
@on_sqlite
def test_an_invalid_tenant_is_refused(store: Store, tenant: Any) -> None:
    with pytest.raises(InvalidName, match="tenant"):
        store.queue("q").tenant(tenant)


def test_tenants_and_outboxes_have_no_tenants(store: Store) -> None:
    acme = store.queue("q").tenant("acme")
    outbox = store.outbox("o")
    for call in (
        lambda: acme.tenant("b"),
        acme.active_tenants,
        lambda: acme.set_limit(concurrency=1, per_tenant=True),
        lambda: acme.get_limit(per_tenant=True),
        lambda: outbox.set_limit(concurrency=1, per_tenant=True),
    ):
        with pytest.raises(InvalidOption, match="cannot have tenants"):
            call()


def test_a_message_has_no_tenant_whatever_the_name_of_its_outbox(store: Store) -> None:
    outbox, stop, tenants = store.outbox("erp/tenant=7"), alkstore.StopToken(), []
    outbox.enqueue(1)
    outbox.run(lambda message: (tenants.append(message.tenant), stop.set()), stop=stop)
    assert tenants == [None]


def test_limits_per_tenant_are_separate_from_other_limits(store: Store) -> None:
    queue = store.queue("q")
    acme = queue.tenant("acme")
    assert [queue.set_limit(concurrency=2, per_tenant=True) for _ in range(2)] == [True, False]
    acme.enqueue_batch([1, 2, 3])
    assert [job.limited for job in acme.claim_batch("w", 3)] == [True, True]
    limits = [queue.get_limit(per_tenant=True), queue.get_limit(), acme.get_limit()]
    assert limits == [Limit(2, None, None), None, None]
    assert queue.set_limit(per_tenant=True)
    assert queue.get_limit(per_tenant=True) is None


def test_tenant_calls_join_a_transaction(store: Store) -> None:
    queue = store.queue("q")
    with suppress(KeyError), store.transaction() as tx:
        queue.tenant("acme").enqueue(1, tx=tx)
        assert queue.set_limit(rate=1, per_tenant=True, tx=tx)
        assert queue.active_tenants(tx=tx) == ["acme"]
        assert queue.get_limit(per_tenant=True, tx=tx) == Limit(None, 1, 1)
        raise KeyError
    assert (queue.active_tenants(), queue.get_limit(per_tenant=True)) == ([], None)


def test_an_async_queue_has_async_tenants(target: str) -> None:
    async def main() -> None:
        async with alkstore.open_async(target) as store:
            queue = store.queue("q")
            await queue.tenant("acme").enqueue(1)
            assert await queue.active_tenants() == ["acme"]
            assert (await queue.tenant("acme").claim_one("w")).tenant == "acme"

    asyncio.run(main())
