"""The `limit` command, which shows, sets and removes the concurrency and rate limits of queues."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...ops.durations import duration
from ...ops.formatting import Column, json_line, printable, truncate_middle
from ...ops.limits import LIMIT_COLUMNS, describe_limit
from ...ops.views import Row
from ..database import open_store, open_views
from ..errors import UsageError
from ..listing import format_listing
from ..queue_names import describe_queue, queue_as_arguments, queue_name, queue_or_outbox
from ..shared_arguments import Subparsers, add_command, add_json, add_queue, add_url
from ..typos import warn_if_unknown_queue

_NO_LIMIT: Row = dict.fromkeys(LIMIT_COLUMNS)


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "limit",
        _limit,
        "show or set a queue's concurrency and rate limits",
        [
            "alkstore limit emails --concurrency 3 --rate 10",
            "alkstore limit reports --rate 100 --per 1h",
            "alkstore limit emails --remove",
            "alkstore limit emails",
            "alkstore limit",
        ],
        grant="operator",
        details="Limits apply to all workers together. Setting a limit replaces all limits of the "
        "queue. Without options, the command shows the limits of the queue, or of all queues, "
        "which a viewer may also do.",
    )
    add_queue(command, required=False)
    command.add_argument(
        "--concurrency", type=int, metavar="N", help="run at most N jobs at once (1 to 1000)"
    )
    command.add_argument(
        "--rate",
        type=_parse_rate,
        metavar="N",
        help="start at most N jobs per period (1 to 1000000)",
    )
    command.add_argument(
        "--per",
        "--per-s",
        dest="per_s",
        type=_parse_period,
        metavar="DURATION",
        help="the period of --rate, in whole seconds (default: 1s)",
    )
    command.add_argument("--remove", action="store_true", help="remove all limits of the queue")
    add_json(command, "one line per queue")
    add_url(command)


def _parse_rate(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise argparse.ArgumentTypeError(
            f"invalid rate {text!r}: expected a whole number of jobs, as in --rate 100 --per 1m"
        ) from None


def _parse_period(text: str) -> int:
    seconds = duration(text)
    if seconds < 1 or seconds != int(seconds):
        raise argparse.ArgumentTypeError(
            f"invalid period {text!r}: expected a whole number of seconds, such as 1, 90s or 1h"
        )
    return int(seconds)


def _limit(options: argparse.Namespace) -> Iterable[str]:
    sets = any(getattr(options, name) is not None for name in LIMIT_COLUMNS)
    if options.queue is None and (sets or options.remove or options.outbox):
        raise UsageError("no queue given: pass its name, as in `alkstore limit emails --rate 10`")
    if sets and options.remove:
        raise UsageError(
            "--remove cannot be combined with --concurrency, --rate or --per: "
            "to remove one limit, set only the other"
        )
    if options.per_s is not None and options.rate is None:
        raise UsageError("--per needs --rate: pass both, as in --rate 100 --per 1h")
    if sets or options.remove:
        return [_change(options)]
    options.grant = "viewer"  # for the hint after a permission error
    return _list(options) if options.queue is None else [_show(options)]


def _change(options: argparse.Namespace) -> str:
    with open_store(options) as store:
        queue = queue_or_outbox(store, options)
        previous = queue.get_limit()
        changed = queue.set_limit(
            concurrency=options.concurrency, rate=options.rate, per_s=options.per_s
        )
    if not (options.remove and changed):
        warn_if_unknown_queue(options, always=True)
    limit = {
        "concurrency": options.concurrency,
        "rate": options.rate,
        "per_s": options.rate and (options.per_s or 1),
    }
    text = _format_limit(options, limit)
    # An option that is left out removes its limit, which must not go unnoticed.
    if changed and previous is not None and not options.json:
        text += f" (was {describe_limit(previous._asdict())})"
    return text


def _show(options: argparse.Namespace) -> str:
    name = queue_name(options)
    with open_views(options) as views:
        limits = {row["queue"]: row for row in views.limits()[1]}
    if name not in limits:
        warn_if_unknown_queue(options)
    return _format_limit(options, limits.get(name, _NO_LIMIT))


def _format_limit(options: argparse.Namespace, limit: Row) -> str:
    if options.json:
        return json_line({"queue": queue_name(options), **limit})
    phrase = describe_limit(limit)
    state = f"is limited to {phrase}" if phrase else "has no limit"
    return f"{printable(describe_queue(options))} {state}"


def _list(options: argparse.Namespace) -> Iterable[str]:
    with open_views(options) as views:
        _, limits = views.limits()
    return format_listing(
        options,
        limits,
        "no queue has a limit",
        (Column("QUEUE", truncate=truncate_middle), Column("LIMIT")),
        lambda row: [queue_as_arguments(row["queue"]), describe_limit(row)],
    )
