"""Audit checks for batches: a parent starts once, after its children, and leaves no rows.

Without `always`, it dies instead if a child has failed.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple

from tests.torture.history import History
from tests.torture.journal import Call

# What child_jobs shows after each call that ends a child. An acked child has no row.
OUTCOMES = {"ack": "no row", "fail": "dead", "discard": "dead", "cancel": "cancelled"}


class Lease(NamedTuple):
    attempt: int
    claimed_at: int
    expires_at: int
    call: Call


@dataclass
class Member:
    """The calls on one job of a batch."""

    leases: list[Lease] = field(default_factory=list)
    ends: list[Call] = field(default_factory=list)  # Only those that may have taken effect.
    reads: list[Call] = field(default_factory=list)
    children: dict[str, int] = field(default_factory=dict)  # Committed children: token -> job ID
    always: bool = False

    @property
    def certain_ends(self) -> list[Call]:
        """The committed calls that ended the job. A discard comes after the job has ended."""
        return [end for end in self.ends if end.happened and end.arguments["by"] != "discard"]

    @property
    def is_acked(self) -> bool:
        return any(end.arguments["by"] == "ack" for end in self.certain_ends)


def findings(history: History, final: dict[str, Any], stats: Counter[str]) -> Iterator[str]:
    members = collect(history)
    for token in final["undrained"]:
        yield f"job {token} of a batch was still live after the queues were drained"
    for parent_id, id, _, outcome in final["child_jobs"]:
        yield f"the row of child {id} ({outcome or 'live'}) outlived its parent {parent_id}"
    for token, parent in list(members.items()):
        if not parent.children:
            continue
        stats["batches"] += 1
        stats["parents started"] += bool(parent.leases)
        stats["nested batches"] += sum(bool(members[child].children) for child in parent.children)
        may_die = not parent.always and not all(members[c].is_acked for c in parent.children)
        has_ended = any(end.arguments["by"] != "discard" for end in parent.ends)
        stats["parents of failed children"] += may_die and not has_ended
        if not (has_ended or may_die or token in final["undrained"]):
            yield f"parent {token} is lost"
        if parent.leases and not parent.always:
            for child in parent.children:
                if not any(end.arguments["by"] == "ack" for end in members[child].ends):
                    yield f"parent {token} started although its child {child} had failed"
        yield from check_started_once(token, parent)
        for child, id in parent.children.items():
            if started_early(parent, members[child], id):
                yield f"parent {token} started before its child {child} had ended"
            else:
                yield from check_outcome(parent, child, members[child], id)


def collect(history: History) -> defaultdict[str, Member]:
    members: defaultdict[str, Member] = defaultdict(Member)
    for call in history.named("add_children"):
        if call.happened and call.result:
            members[call.arguments["parent"]].children |= call.arguments["children"]
        if call.possible and call.result is not False:  # Only the first call for a parent sets it.
            members[call.arguments["parent"]].always |= call.arguments["always"]
    for call in history.named("claim_members"):
        for token, *lease in call.result or ():
            members[token].leases.append(Lease(*lease, call))
    for call in history.named("end_member"):
        if call.possible and call.result is not False:
            members[call.arguments["token"]].ends.append(call)
    for call in history.named("read_children"):
        if call.happened:
            members[call.arguments["token"]].reads.append(call)
    return members


def check_started_once(token: str, parent: Member) -> Iterator[str]:
    """Check that the parent started again only as a new attempt, after its lease had expired."""
    leases = sorted(parent.leases, key=lambda lease: lease.attempt)
    if (
        any(b.attempt == a.attempt or b.claimed_at <= a.expires_at for a, b in pairwise(leases))
        or any(lease.call.start > end.end for lease in leases for end in parent.certain_ends)
        or len(parent.certain_ends) > 1
    ):
        yield f"parent {token} was started twice"


def started_early(parent: Member, child: Member, id: int) -> bool:
    """Return True if the child was certainly live after a claim of the parent had returned."""
    live_at = [lease.call.start for lease in child.leases]
    live_at += [end.closing for end in child.certain_ends]
    return any(lease.call.done < moment for lease in parent.leases for moment in live_at) or any(
        [id, None] in read.result for read in parent.reads
    )


def check_outcome(parent: Member, token: str, child: Member, id: int) -> Iterator[str]:
    """Check that the running parent saw how the child ended."""
    # If no call certainly ended the child, its last lease may have expired.
    possible = {OUTCOMES[end.arguments["by"]] for end in child.certain_ends or child.ends}
    possible |= set() if child.certain_ends else {"dead"}
    for read in parent.reads:
        if any(end.closing < read.done for end in parent.ends):
            continue  # The rows may have been deleted with the parent.
        if (seen := dict(read.result).get(id, "no row")) not in possible:
            yield f"child_jobs showed {seen} for {token} instead of {' or '.join(sorted(possible))}"
