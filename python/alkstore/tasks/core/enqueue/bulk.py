"""Validates the calls of a bulk enqueue, and combines their options with the task's."""

from collections.abc import Iterable, Sequence
from typing import Any

from ...._calls.arguments import Encoded, payload_text
from ...._calls.bulk import check_calls
from ...._calls.reserved import TASK_KEY
from ....errors import InvalidOption, InvalidPayload
from ..declarations import DEBOUNCE_OPTIONS
from .duplicates import DEDUPLICATING
from .producer import PreparedCall, Producer, shared_tx


def bulk_jobs[T: Producer](
    sender: T, calls: Iterable[PreparedCall]
) -> tuple[T, list[dict[str, Any]], list[T]]:
    """Return the task that enqueues the calls, the payloads, and their tasks if those differ.

    If those tasks' jobs `can_be_duplicates`, enqueue them as a `Tree`.
    """
    payloads: list[dict[str, Any]] = []
    changes, keys, size, tx = [], [], 0, sender._options.get("tx")
    for count, call in enumerate(calls, 1):
        if not isinstance(call, PreparedCall) or call._payload[TASK_KEY] != sender.name:
            found = f"has the type {type(call).__name__}"
            if isinstance(call, PreparedCall):
                found = f"is a call of {call._payload[TASK_KEY]!r}"
            raise InvalidPayload(
                "invalid_payload: each item of a batch must come from the prepare() method of "
                f"task {sender.name!r}, but one {found}"
            )
        payload = Encoded(call._payload)
        payload.text = payload_text(call._payload)
        check_calls(count, size := size + len(payload.text))
        if call._children:
            raise InvalidPayload(
                "invalid_payload: enqueue_batch() cannot add a call that has children: pass "
                "the call to after(), or enqueue() each parent"
            )
        tx = shared_tx(tx, call._changes)
        payloads.append(payload)
        changes.append(call._changes)
        keys.append(call._keys)
    distinct = {id(each): each for each in changes}  # the calls of one using() share theirs
    for name in sorted(DEDUPLICATING):
        if name in sender._options:
            raise InvalidOption(
                f"invalid_option: all jobs of a bulk enqueue would have the same {name}: give "
                "each call its own with using(...).prepare(), or declare it on the task"
            )
    for name in DEBOUNCE_OPTIONS:
        if any(name in each for each in (sender._options, *distinct.values())):
            raise InvalidOption(
                f"invalid_option: a bulk enqueue cannot have a {name}: enqueue each job separately"
            )
    if not (any(changes) or any(keys)):
        return sender._with_keys(())._in_running_tenant(), payloads, []
    if len(distinct) == 1 and not any(keys) and DEDUPLICATING.isdisjoint(changes[0]):
        return sender._using(changes[0])._with_keys(())._in_running_tenant(), payloads, []
    task = sender if tx is None else sender._using({"tx": tx})
    copies = {key: task._using(each) for key, each in distinct.items()}
    jobs = [*zip(map(id, changes), keys, strict=True)]
    tasks = {job: copies[job[0]]._with_keys(job[1])._in_running_tenant() for job in {*jobs}}
    return task, payloads, [tasks[job] for job in jobs]


def can_be_duplicates(tasks: Sequence[Producer]) -> bool:
    return any(not DEDUPLICATING.isdisjoint(task._options) for task in dict.fromkeys(tasks))


def as_calls(payloads: list[dict[str, Any]], tasks: Sequence[Producer]) -> list[PreparedCall]:
    """Return the jobs of a bulk enqueue as calls for a `Tree`."""
    jobs = zip(payloads, tasks, strict=True)
    return [PreparedCall(payload, task._changes, task) for payload, task in jobs]
