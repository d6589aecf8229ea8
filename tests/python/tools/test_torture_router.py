"""The audit of the router scenario, on journals that each contain one fault."""

from typing import Any

import pytest

from tests.torture.audit_router import MOVED, NEW_TENANTS, audit
from tests.torture.journal import Call

pytestmark = pytest.mark.slow


def job(
    token: int,
    tenant: str = "a",
    shard: int = 0,
    runs: Any = ((5, 6),),
    status: Any = None,
) -> list[Call]:
    arguments = {"token": token, "tenant": tenant, "key": "k"}
    return [
        Call("client", "enqueue", arguments, 0, result=shard * 10**14 + token, happened=True),
        *(Call("worker", "run", {"token": token}, start, done) for start, done in runs),
        Call("client", "read", arguments, 9, result=status or ["succeeded", token]),
    ]


def categories(calls: list[Call], shards: int = 3) -> set[str]:
    new = [call for n, name in enumerate(NEW_TENANTS, 10) for call in job(n, name, n % shards)]
    return {finding.partition(":")[0] for finding in audit(calls + new).findings}


@pytest.mark.parametrize(
    ("category", "fault"),
    [
        ("lost job", {"runs": []}),
        ("reordered key", {"runs": [(1, 2)]}),
        ("reordered key", {"runs": [(3.5, 5)]}),
        ("split tenant", {"shard": 1}),
        ("unreadable result", {"status": ["unknown", None]}),
        ("unreadable result", {"status": ["succeeded", None]}),
    ],
)
def test_the_audit_finds_a_fault(category: str, fault: dict[str, Any]) -> None:
    assert categories(job(1, runs=[(3, 4)]) + job(2, **fault)) == {category}


def test_the_audit_finds_an_unused_shard() -> None:
    assert categories([], shards=2) == {"uneven placement"}


def test_the_audit_allows_a_move_and_a_repeated_run() -> None:
    assert not categories(job(1, MOVED, runs=[(3, 4), (7, 8)]) + job(2, MOVED, shard=2))
