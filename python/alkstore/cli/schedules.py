"""The commands schedule, unschedule, schedules and locks."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ..ops.text import Column, cut, distance, json_line, legible, printable, utc
from .common import (
    Commands,
    NotThere,
    add_command,
    add_json,
    add_options,
    add_url,
    given_options,
    listed,
    opened,
    views,
)
from .payloads import given_payload

_SCHEDULES = (
    *map(Column, ("NAME", "SPEC", "QUEUE", "NEXT")),
    *(Column(title, cut=cut) for title in ("ERROR", "PAYLOAD")),
)
_LOCKS = tuple(map(Column, ("NAME", "OWNER", "ACQUIRED", "EXPIRES")))


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "schedule",
        _schedule,
        "create or replace a schedule for a periodic job",
        [
            """alkstore schedule digest '@every 1h' emails '{"kind": "digest"}'""",
            "alkstore schedule nightly '@every 1d' reports [] --start-at 2030-01-31T03:00Z",
        ],
        grant="scheduler",
        details="The schedule enqueues a job at a fixed interval while a scheduler is running; "
        "see run-schedules. Cron expressions are not supported.",
    )
    command.add_argument("name", metavar="NAME", help="the name of the schedule")
    command.add_argument(
        "spec",
        metavar="SPEC",
        help="the interval, such as '@every 30s', '@every 90m', '@every 36h' or '@every 7d'",
    )
    command.add_argument("queue", metavar="QUEUE", help="the queue that receives the jobs")
    add_options(
        command,
        *("start_at", "priority", "expires_s", "max_attempts", "unique_key", "serial_key"),
    )
    add_json(command, "one object")
    add_url(command)

    command = add_command(
        commands,
        "unschedule",
        _unschedule,
        "delete a schedule, keeping the jobs that it has enqueued",
        ["alkstore unschedule digest"],
        grant="scheduler",
    )
    command.add_argument("name", metavar="NAME", help="the name of the schedule")
    add_json(command, "one object")
    add_url(command)

    for name, run, does in (
        ("schedules", _schedules, "list the schedules with their next run and last error"),
        ("locks", _locks, "list the locks that are currently held"),
    ):
        example = f"alkstore {name}"
        command = add_command(commands, name, run, does, [example], grant="viewer")
        add_json(command, f"one line per {name.removesuffix('s')}")
        add_url(command)


def _schedule(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        payload = given_payload(options.payload, store, offers_lines=False)
        next_run_at = store.schedule(
            options.name, options.spec, options.queue, payload, **given_options(options)
        )
    at = int(next_run_at.timestamp())
    if options.json:
        return [json_line({"name": options.name, "next_run_at": at})]
    return [f"schedule {printable(options.name)} runs next at {utc(at)}"]


def _unschedule(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        done = store.unschedule(options.name)
    if not done:
        raise NotThere(f"no schedule named {options.name!r}")
    if options.json:
        return [json_line({"name": options.name})]
    return [f"removed schedule {printable(options.name)}"]


def _schedules(options: argparse.Namespace) -> Iterable[str]:
    with views(options) as view:
        now, rows = view.schedules()
    return listed(
        options,
        rows,
        "no schedules",
        _SCHEDULES,
        lambda schedule: [
            *(schedule["name"], schedule["spec"], schedule["queue"]),
            distance(schedule["next_run_at"], now),
            schedule["last_error"] or "",
            legible(schedule["payload"]),
        ],
    )


def _locks(options: argparse.Namespace) -> Iterable[str]:
    with views(options) as view:
        now, rows = view.locks()
    return listed(
        options,
        rows,
        "no locks are held",
        _LOCKS,
        lambda lock: [
            *(lock["name"], lock["owner"]),
            *(distance(lock[instant], now) for instant in ("acquired_at", "expires_at")),
        ],
    )
