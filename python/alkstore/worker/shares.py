"""Divides the jobs and free handlers of a round among the queues whose turn it is."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Sequence
from math import ceil

from ..consume.rotation import Claimer, Group

# Each claim and each batch of acks has a fixed cost, equal to that of about twenty jobs. While jobs
# are short enough to be prefetched, queues with a backlog therefore take turns at claims of at
# least this size, instead of all getting a few jobs in every round. The turns are shorter if the
# handlers would otherwise need more than ROTATION_S to get to every queue.
_MIN_BATCH = 110


def divide(
    wanted: int, free: int, due: Sequence[Claimer], starts: float
) -> dict[Claimer, tuple[int, int]]:
    """Divide the wanted jobs and the free handlers among the first queues, as `n` and `capacity`.

    `starts` is the number of jobs that the handlers start in ROTATION_S.
    """
    if wanted == 1 or (len(due) == 1 and len(due[0].group.due) <= 1):
        return {due[0]: (wanted, min(wanted, free))}
    groups: defaultdict[Group, list[Claimer]] = defaultdict(list)
    for claimer in due:
        if len(groups) > wanted:  # the others cannot get a job
            break
        groups[claimer.group].append(claimer)
    starts /= len({claimer.group for claimer in due})
    is_prefetching, now = wanted > free, time.monotonic()
    first, *others = groups
    owed = 0
    if others and len(first.due) > 1:
        owed = max(0, min(int(others[0].jobs - first.jobs), wanted - len(groups)))
    backlogs = [
        wanted if len(queues) > 1 else queues[0].likely_jobs() for queues in groups.values()
    ]
    totals = _split(wanted - owed, backlogs, starts, is_prefetching)
    totals[0] += owed
    shares: dict[Claimer, int] = {}
    for (group, queues), total in zip(groups.items(), totals, strict=False):
        size = len(group.due)
        # Short turns keep the first tenants from taking all that a shared limit allows.
        most = max(1, group.allowance(now) // (4 * size)) if size > 1 else total
        backlogs = [claimer.likely_jobs() for claimer in queues[: total + 1]]
        sizes = _split(total, backlogs, min(most, starts / size), is_prefetching)
        shares.update((each, min(n, most)) for each, n in zip(queues, sizes, strict=False))
    divided = {}
    for position, (claimer, n) in enumerate(shares.items()):
        capacity = min(n, ceil(free / (len(shares) - position))) if is_prefetching else n
        divided[claimer] = (n, capacity)
        free -= capacity
    return divided


def _split(wanted: int, backlogs: list[int], turn: float, is_prefetching: bool) -> list[int]:
    """Split jobs among the first groups or queues. The others come first in the next round.

    `backlogs` has the most jobs that each is likely to get. Asking a limited queue for more would
    leave handlers idle until the next round.
    """
    takes_turns = is_prefetching or len(backlogs) > wanted  # fewer and larger claims cost less
    batch = max(1, min(_MIN_BATCH, ceil(turn))) if takes_turns else 1
    shares: list[int] = []
    for backlog in backlogs:
        if wanted <= 0:
            break
        shares.append(min(batch, backlog or 1, wanted))
        wanted -= shares[-1]
    takers = [i for i in range(len(shares)) if is_prefetching and backlogs[i]] or range(len(shares))
    for position, taker in enumerate(takers):
        extra = ceil(wanted / (len(takers) - position))
        shares[taker] += extra
        wanted -= extra
    return shares
