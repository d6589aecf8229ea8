"""Timers: the schedules behind periodic tasks.

A schedule knows neither time zones nor all the options of a job. So it does not enqueue the task
itself, but a timer job, which a worker replaces with the task's job in one transaction. Every
firing therefore becomes exactly one run.

A daily timer is an `@every 1d` schedule. When the zone's UTC offset changes, `align` moves the
schedule's next firing to the local time. It never adds or removes a firing.
"""

from __future__ import annotations

import json
import logging
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Any, NamedTuple, cast

from ..calls import Call, sqlite
from ..calls.rows import to_datetime
from ..calls.transaction import Transaction
from ..errors import InvalidSpec
from ..job import JobHandle
from ..store import Store
from .daily import Daily, Schedule, validate_schedule

log = logging.getLogger("alkstore")

_PAYLOAD_START = '{"periodic":'
QUEUE_OPTIONS = ("visibility_timeout_s", "backoff_base_s", "dead_letter_retention_s")
# The attempts of a timer job are separate from the task's. With the default backoff, they outlast
# about half a day of errors.
_TIMER_ATTEMPTS = 25
# A daily timer job belongs to the run that is nearest to this long before the job's time. That is a
# run up to 3 hours later (the clocks went back) or up to 21 hours earlier (the job fired late).
_LOOK_BACK = timedelta(hours=9)


class Timer(NamedTuple):
    """A periodic task's schedule. Its payload has everything needed to enqueue the task."""

    owner: str
    task: str
    schedule: Schedule
    queue: str
    payload: Any
    options: dict[str, Any]

    @property
    def name(self) -> str:
        return f"{self.owner}:{self.task}"

    @classmethod
    def parse(cls, queue: str, text: str) -> Timer | None:
        """Return the timer in the payload of a schedule or job, or None if there is none."""
        if not text.startswith(_PAYLOAD_START):
            return None
        try:
            data = json.loads(text)
            when = data["periodic"]
            schedule = validate_schedule(when) if when[0] == "@" else Daily(*when.split(" "))
            return cls(data["app"], data["name"], schedule, queue, data["job"], data["options"])
        except (InvalidSpec, LookupError, TypeError, AttributeError):
            return None

    def save(
        self, store: Store, start_at: datetime | None = None, tx: Transaction | None = None
    ) -> datetime:
        """Create or update the schedule, which locks it in `tx`. Return its next firing."""
        if isinstance(self.schedule, Daily):
            spec, when, unique_key = "@every 1d", f"{self.schedule.at} {self.schedule.zone}", None
        else:
            spec, when, unique_key = self.schedule, self.schedule, self.name
        payload = {
            "periodic": when,  # first, so that `alkstore schedules` shows it
            "app": self.owner,
            "name": self.task,
            "job": self.payload,
            "options": self.options,
        }
        return store.schedule(
            self.name,
            spec,
            self.queue,
            payload,
            priority=self.options.get("priority"),
            max_attempts=_TIMER_ATTEMPTS,
            start_at=start_at,
            unique_key=unique_key,
            tx=tx,
        )

    def enqueue_task(self, store: Store, run_at: datetime | None, tx: Transaction) -> None:
        options = dict(self.options)
        queue = store.queue(self.queue, **{key: options.pop(key, None) for key in QUEUE_OPTIONS})
        if not isinstance(self.schedule, Daily):
            options.setdefault("unique_key", self.name)  # runs must not pile up in a backlog
        if "serial_key" not in options:  # it cannot be combined with run_at
            options["run_at"] = run_at
        queue.enqueue(self.payload, tx=tx, **options)


class StoredSchedule(NamedTuple):
    timer: Timer | None  # None if the schedule does not belong to a periodic task
    next_run_at: datetime


class Rollback(Exception):
    """Leaves a transaction without committing it."""


def stored_schedules(store: Store) -> dict[str, StoredSchedule]:
    """Return all schedules by name."""
    if store._calls is cast(object, sqlite):
        sql = "SELECT name, queue, payload, next_run_at FROM alkstore_schedules"
    else:
        sql = """
            SELECT name, queue, payload::text, extract(epoch FROM next_run_at)::bigint
            FROM alkstore.schedules"""
    schedules = {}
    for name, queue, payload, next_run_at in store._execute(lambda: Call(sql, (), list)):
        timer = Timer.parse(queue, payload)
        is_timer = timer is not None and timer.name == name
        schedules[name] = StoredSchedule(timer if is_timer else None, to_datetime(next_run_at))
    return schedules


def align(store: Store, stored: StoredSchedule) -> None:
    """Move a daily timer's next firing to its local time, unless that time has passed."""
    timer = stored.timer
    if timer is None or not isinstance(timer.schedule, Daily):
        return
    if timer.schedule._nearest_run(stored.next_run_at) == stored.next_run_at:
        return
    with suppress(Rollback), store.transaction() as tx:
        # Read the time again with the schedule locked, because it may have fired meanwhile.
        run_at = timer.schedule._nearest_run(timer.save(store, tx=tx))
        if timer.save(store, run_at, tx) != run_at:
            raise Rollback  # the database skips a time in the past, which would lose the run


def is_timer_job(job: JobHandle[Any]) -> bool:
    return job.payload_text.startswith(_PAYLOAD_START)


def run_timer_job(job: JobHandle) -> None:
    """Replace a timer job with the job of its task."""
    timer = Timer.parse(job.queue, job.payload_text)
    if timer is None:
        # This is retried, because another worker may have a newer time zone database.
        raise ValueError("the timer job of a periodic task has an invalid payload or time zone")
    store = cast(Store, job._store)
    # run_at is the scheduled time, unless a retry has moved it past created_at.
    run_at = min(job.run_at, job.created_at)
    if isinstance(timer.schedule, Daily):
        run_at = timer.schedule._nearest_run(run_at - _LOOK_BACK)
    with store.transaction() as tx:
        if not job.ack(tx=tx):
            return
        timer.enqueue_task(store, run_at, tx)
    if isinstance(timer.schedule, Daily):
        try:
            # The stored timer may be newer than this job, or it may have been removed.
            if stored := stored_schedules(store).get(timer.name):
                align(store, stored)
        except Exception as error:  # the run is safe, and the next one aligns the schedule again
            log.warning("could not align schedule %s with its local time: %s", timer.name, error)
