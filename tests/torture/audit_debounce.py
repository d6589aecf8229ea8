"""Audit checks for debouncing: the last payload of each key runs, and no rolled-back one does.

The same queue has the jobs with an idempotency key, of which exactly one must run for each key.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator

from tests.torture.history import History
from tests.torture.journal import Call


def findings(history: History, stats: Counter[str]) -> Iterator[str]:
    ran = {token for run in history.named("run_debounced") for token in run.result or ()}
    calls = [call for call in history.named("debounce") if call.possible]
    events = [call for call in history.named("send_once") if call.possible]
    jobs = Counter(call.arguments["key"] for call in events if call.arguments["token"] in ran)
    for key in sorted({call.arguments["key"] for call in events if call.happened} | {*jobs}):
        stats["idempotency keys"] += 1
        if jobs[key] != 1:
            yield f"{jobs[key]} jobs ran for the idempotency key {key}"
    for token in sorted(ran - {call.arguments["token"] for call in calls + events}):
        yield f"the debounced payload {token} ran, but was never committed"
    by_key: dict[str, list[Call]] = defaultdict(list)
    for call in calls:
        by_key[call.arguments["key"]].append(call)
        stats["payloads replaced"] += call.result == "replaced" and bool(call.happened)
    for key, same_key in by_key.items():
        if not (committed := [call for call in same_key if call.happened]):
            continue
        stats["keys debounced"] += 1
        last = max(committed, key=lambda call: call.start)
        if not any(
            call.arguments["token"] in ran and not certainly_before(call, last) for call in same_key
        ):
            yield f"the last payload of key {key}, {last.arguments['token']}, never ran"


def certainly_before(call: Call, other: Call) -> bool:
    """Calls in different transactions that overlapped may have taken effect in either order."""
    return call.end < other.start or (call.same_transaction(other) and call.start < other.start)
