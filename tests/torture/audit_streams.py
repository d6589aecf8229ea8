"""Audit checks for streams: each consumer processes every event exactly once and in order."""

import math
from collections import Counter
from collections.abc import Iterator
from typing import Any

from tests.torture.history import History
from tests.torture.journal import Call
from tests.torture.stream_workload import CONSUMERS


def findings(history: History, effects: list[Any], stats: Counter[str]) -> Iterator[str]:
    """Check the rows of `effects`: (stream, consumer, offset, token), in insertion order."""
    consumed: dict[tuple[str, str], list[tuple[int, str]]] = {}
    for stream, consumer, offset, token in effects:
        consumed.setdefault((stream, consumer), []).append((offset, token))
    seen = {token for *_, token in effects}
    events = {
        token: call for call in history.named("publish") for token in call.arguments["tokens"]
    }
    yield from (f"no call published event {token}" for token in sorted(seen - events.keys()))
    existing: dict[str, set[str]] = {call.arguments["stream"]: set() for call in events.values()}
    for token, call in events.items():
        existed = call.happened
        if existed is None:  # The outcome of the commit is unknown.
            existed = token in (history.business if call.arguments["business"] else seen)
        if existed:
            existing[call.arguments["stream"]].add(token)
        elif token in seen:
            yield f"event {token} was rolled back but consumed"
        stats["events" if existed else "events rolled back"] += 1
    for stream, tokens in existing.items():
        for consumer in CONSUMERS:
            received = consumed.get((stream, consumer), [])
            times = Counter(token for _, token in received)
            yield from (
                f"{consumer} missed event {token}" for token in sorted(tokens - times.keys())
            )
            yield from (
                f"{consumer} consumed event {t} {n} times" for t, n in times.items() if n > 1
            )
            if received != sorted(received):
                yield f"{consumer} consumed events of stream {stream} out of order"
        positions = {
            position for consumer in CONSUMERS for position in consumed.get((stream, consumer), [])
        }
        if len(positions) > len({token for _, token in positions}):
            yield f"events of stream {stream} have changed their offsets"
        order = [token for _, token in sorted(positions) if token in tokens]
        yield from out_of_order(order, events)


def out_of_order(tokens: list[str], events: dict[str, Call]) -> Iterator[str]:
    """Report events whose offsets contradict the order of publication.

    `tokens` is in offset order, and `events` is in the order of the publish calls.
    """
    ranks = {token: rank for rank, token in enumerate(events)}
    latest = -math.inf
    last: dict[Any, int] = {}  # The rank of each transaction's last event.
    for token in tokens:
        call, rank = events[token], ranks[token]
        transaction = call.actor, call.transaction or call.start
        if call.end < latest or rank < last.get(transaction, rank):
            yield f"event {token} is out of publication order"
        latest = max(latest, call.closing)
        last[transaction] = rank
