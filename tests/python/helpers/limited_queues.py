"""Limited queues in each situation that operators' tools must tell apart."""

from alkstore import Store
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.clock import Clock

HELD = {"full", "between jobs", "throttled", "custom", "long job"}
BEHIND = {"few handlers", "crowded out", "below rate", "unserved", "abandoned"}


def create_limited_queues(store: Store, clock: Clock, waited_s: int) -> None:
    """Create the queues of HELD and BEHIND with a backlog, and "paused" and "empty"."""
    hourly = {"rate": 1, "per_s": 3600}
    limits = {
        **{name: {"concurrency": 1} for name in ("full", "between jobs", "unserved", "paused")},
        **{name: {"concurrency": 2} for name in ("few handlers", "crowded out", "empty")},
        **dict.fromkeys(("throttled", "custom", "abandoned", "long job"), hourly),
        "below rate": {"concurrency": 9, "rate": 100},
    }
    for name, limit in limits.items():
        store.queue(name).set_limit(**limit)
        if name != "empty":
            store.queue(name).enqueue_batch([1, 2, 3])
    for name in ("abandoned", "long job"):
        check_in(store, "gone", name, 1, done=1)
    store.queue("paused").pause()
    clock.advance(waited_s)
    for name in ("full", "few handlers", "below rate", "long job"):
        assert store.queue(name).claim_one(name)
    for name in ("between jobs", "throttled", "custom", "abandoned"):
        assert store.queue(name).claim_one(name).ack()
    clock.advance(1)
    for name in ("between jobs", "throttled", "few handlers", "below rate", "paused"):
        check_in(store, name, name, 1)
    check_in(store, "shared", "crowded out", 8)
    check_in(store, "shared", "empty", 8, busy=7)
