"""Schedules in the reference model, and the schedule methods of the SQL drivers."""

from abc import abstractmethod
from dataclasses import astuple, dataclass, field
from datetime import UTC, datetime
from typing import Any

from tests.model.job import InvalidOption, Job

Row = tuple[Any, ...]

COLUMNS = (
    "name", "spec", "queue", "payload", "priority", "max_attempts", "expires_s", "next_run_at",
    "last_error", "created_at", "unique_key", "serial_key",
)  # fmt: skip
JOB_OPTIONS = ("visibility_timeout_s", "backoff_base_s", "dead_letter_retention_s")
DETAIL_COLUMNS = ("name", "catch_up", "job_payload", *JOB_OPTIONS, "runs_ahead")
NEVER = 253370764800  # The start of the year 9999.
CORRECTION_S = 3 * 3600  # A longer step back of the clock is a correction.


@dataclass
class Calendar:
    closed_until: int  # Times up to this one are ignored.
    runs: dict[int, str | None] = field(default_factory=dict)  # Unfired times and their payloads.

    @property
    def next_run_at(self) -> int:
        return min(self.runs, default=NEVER)

    @property
    def planned_until(self) -> int:
        return max([self.closed_until, *self.runs])

    def add(self, run_times: list[int], payloads: list[str] | None, after: int) -> None:
        for run_at in run_times:
            if run_at > after:
                self.runs[run_at] = payloads[run_times.index(run_at)] if payloads else None


@dataclass
class Details:
    """What set_schedule stores in addition."""

    catch_up: str
    job_payload: str | None
    job_options: dict[str, int | None]
    earlier_jobs: list[int]


@dataclass
class Status:
    """The columns of schedule_status, which replacing a schedule keeps."""

    paused: bool = False
    last_run_at: int | None = None
    last_job_id: int | None = None
    skipped_runs: int = 0
    last_skipped_at: int | None = None
    last_skip_reason: str | None = None

    def skip(self, boundaries: list[int], reason: str) -> None:
        self.skipped_runs += len(boundaries)
        if boundaries and boundaries[-1] >= (self.last_skipped_at or 0):
            self.last_skipped_at, self.last_skip_reason = boundaries[-1], reason


@dataclass
class Schedule:
    name: str
    spec: str
    queue: str
    payload: str
    priority: int
    max_attempts: int
    expires_s: int | None
    next_run_at: int
    last_error: str | None
    created_at: int
    unique_key: str | None
    serial_key: str | None
    details: Details | None = None
    calendar: Calendar | None = None
    former_calendar: Calendar | None = None  # The last calendar that this schedule has replaced.
    status: Status = field(default_factory=Status)
    advanced_at: int = 0
    starts_again: bool = False

    @property
    def interval_s(self) -> int:
        number, unit = self.spec.removeprefix("@every ")[:-1], self.spec[-1]
        return int(number) * {"s": 1, "m": 60, "h": 3600, "d": 86400}[unit]

    def payload_at(self, run_at: int | None) -> str:
        own = self.calendar.runs[run_at] if self.calendar and run_at is not None else None
        return own or (self.details and self.details.job_payload) or self.payload


class Schedules:
    """The part of the model that implements schedules."""

    live: dict[int, Job]

    def __init__(self, now: int) -> None:
        self.now = now
        self.schedules: dict[str, Schedule] = {}

    @abstractmethod
    def enqueue(
        self,
        queue: str,
        payload: str,
        *,
        run_at: int | None,
        priority: int | None,
        expires_s: int | None,
        max_attempts: int | None,
        visibility_timeout_s: int | None = None,
        backoff_base_s: int | None = None,
        dead_letter_retention_s: int | None = None,
        unique_key: str | None,
        serial_key: str | None,
    ) -> int | None: ...

    @abstractmethod
    def has_other_task(self, queue: str, unique_key: str | None, payload: str) -> bool: ...

    @abstractmethod
    def cancel(self, queue: str, id: int) -> bool: ...

    def schedule(
        self,
        name: str,
        spec: str,
        queue: str,
        payload: str,
        priority: int | None,
        max_attempts: int | None,
        expires_s: int | None,
        start_at: int | None,
        unique_key: str | None,
        serial_key: str | None,
        *,
        calendar: Calendar | None = None,
    ) -> int:
        old = self.to_replace(name)
        new = self.schedules[name] = Schedule(
            name, spec, queue, payload, priority or 0, max_attempts or 3, expires_s, 0, None,
            old.created_at if old else self.now, unique_key, serial_key, calendar=calendar,
        )  # fmt: skip
        new.former_calendar = (old.calendar or old.former_calendar) if old else None
        new.next_run_at = (
            calendar.next_run_at if calendar else self.next_boundary(new, old, start_at)
        )
        new.advanced_at = self.now
        if old:
            new.status = old.status
            if calendar or (old.spec, old.next_run_at) == (spec, new.next_run_at):
                new.advanced_at = old.advanced_at
        return new.next_run_at

    def fire_if_retimed(
        self, name: str, spec: str, start_at: int | None, run_times: list[int] | None
    ) -> list[Row]:
        """Apply the first step of schedule and set_schedule, and return as fire_schedules does."""
        if (s := self.schedules.get(name)) is None:
            return []
        if run_times is None:
            is_moved = s.spec != spec or (
                start_at is not None and (s.next_run_at - start_at) % s.interval_s != 0
            )
        else:
            is_moved = s.calendar is None and not any(
                s.next_run_at - s.interval_s < run_at <= self.now for run_at in run_times
            )
        return self.fire_schedules(name) if is_moved else []

    def to_replace(self, name: str) -> Schedule | None:
        """Return a schedule that is being replaced, after undoing the effects of a wrong clock."""
        if (s := self.schedules.get(name)) is None:
            return None
        calendar = s.calendar or s.former_calendar
        if max(s.advanced_at, calendar.closed_until if calendar else 0) > self.now + CORRECTION_S:
            s.advanced_at, s.starts_again = self.now, True
            if calendar:
                calendar.closed_until = min(calendar.closed_until, self.now)
            if (s.status.last_skipped_at or 0) > self.now:
                s.status.last_skipped_at = s.status.last_skip_reason = None
        return s

    def pause_schedule(self, name: str) -> bool:
        if (s := self.schedules.get(name)) is None or s.status.paused:
            return False
        s.status.paused = True
        return True

    def resume_schedule(self, name: str) -> bool:
        if (s := self.schedules.get(name)) is None or not s.status.paused:
            return False
        self.fire_schedules(name)
        s.status.paused = False
        return True

    def next_boundary(self, new: Schedule, old: Schedule | None, start_at: int | None) -> int:
        """Return the next boundary of an interval that replaces `old`."""
        if old and old.spec == new.spec and not old.starts_again:
            phase = old.next_run_at if start_at is None else start_at
            if (old.next_run_at - phase) % new.interval_s == 0:
                return old.next_run_at
        first = self.now + new.interval_s
        if start_at is None:
            return min(first, old.next_run_at) if old and old.calendar else first
        return start_at if start_at >= self.now else first - (self.now - start_at) % new.interval_s

    def set_schedule(
        self,
        name: str,
        spec: str,
        queue: str,
        payload: str,
        *,
        run_times: list[int] | None,
        payloads: list[str] | None,
        job_payload: str | None,
        catch_up: str | None,
        **options: Any,
    ) -> int:
        old = self.to_replace(name)
        calendar = None
        if run_times is not None:
            calendar = Calendar(self.closed_until(old, spec))
            for run_at, own in old.calendar.runs.items() if old and old.calendar else ():
                if run_at <= self.now or run_at in run_times:
                    calendar.runs[run_at] = own
            calendar.add(run_times, payloads, calendar.closed_until)
        job_options = {option: options.pop(option) for option in JOB_OPTIONS}
        boundary = self.schedule(name, spec, queue, payload, **options, calendar=calendar)
        earlier = old.details.earlier_jobs if old and old.details else []
        self.schedules[name].details = Details(catch_up or "all", job_payload, job_options, earlier)
        return boundary

    def closed_until(self, old: Schedule | None, spec: str) -> int:
        """Return the time up to which a calendar that replaces `old` ignores its run times."""
        if old is None:
            return self.now - 1
        if old.calendar is None:
            last = min(self.now, old.next_run_at - old.interval_s)
            return max(last, old.former_calendar.closed_until) if old.former_calendar else last
        if old.spec == spec:
            return old.calendar.closed_until
        return max(old.calendar.closed_until, self.now - 1)

    def extend_calendar(
        self, name: str, spec: str, run_times: list[int], payloads: list[str] | None
    ) -> bool:
        s = self.schedules.get(name)
        if s is None or s.calendar is None or s.spec != spec:
            return False
        s.calendar.add(run_times, payloads, s.calendar.planned_until)
        s.next_run_at = s.calendar.next_run_at
        return True

    def unschedule(self, name: str) -> bool:
        return self.schedules.pop(name, None) is not None

    def fire_schedules(self, name: str | None) -> list[Row]:
        """Enqueue the due jobs, and return (job ID, schedule, queue, boundary) for each."""
        due = [
            s
            for s in self.schedules.values()
            if name in (None, s.name) and s.next_run_at <= self.now
        ]
        due.sort(key=lambda s: (s.next_run_at, s.name))
        return [row for s in due for row in self.fire(s)]

    def fire(self, s: Schedule) -> list[Row]:
        if s.calendar:
            due = sorted(run_at for run_at in s.calendar.runs if run_at <= self.now)
        else:
            due = list(range(s.next_run_at, self.now + 1, s.interval_s))
        runs = [t for t in due if not (s.details and s.expires_s and self.now - t >= s.expires_s)]
        fired = []
        s.advanced_at = self.now
        if s.status.paused:
            s.status.skip(due, "paused")
        elif s.details is None or s.details.catch_up == "all" or not runs:
            s.status.skip(due[: len(due) - len(runs)], "expired")
            s.status.skip(runs[64:], "over limit")
            for run_at in runs[:64]:
                fired += self.enqueue_run(s, run_at)
        else:
            s.status.skip(due[:-1], "merged" if s.details.catch_up == "merge" else "replaced")
            fired = self.fire_latest(s, s.details, runs[-1])
        if s.calendar:
            s.calendar.closed_until = max(s.calendar.closed_until, due[-1])
            s.calendar.runs = {t: own for t, own in s.calendar.runs.items() if t > self.now}
        s.next_run_at = s.calendar.next_run_at if s.calendar else due[-1] + s.interval_s
        return fired

    def fire_latest(self, s: Schedule, details: Details, boundary: int) -> list[Row]:
        """Fire one boundary under the catch-up rule `latest` or `merge`."""
        jobs = [j for id in details.earlier_jobs if (j := self.live.get(id)) and j.queue == s.queue]
        place = boundary
        if details.catch_up == "latest":
            for job in jobs:
                if job.state == "pending" and not job.attempts_used:
                    self.cancel(job.queue, job.id)
                    place = min(place, job.run_at)
                    known = s.status.last_run_at if job.id == s.status.last_job_id else None
                    s.status.skip([min(known or job.created_at, self.now)], "replaced")
        jobs = [job for job in jobs if job.id in self.live and not job.expired(self.now)]
        waiting = [job for job in jobs if job.state == "pending" or job.attempts > 1]
        is_waiting = len(waiting) >= 2 or any(job.released or not job.attempts for job in jobs)
        if details.catch_up == "merge" and is_waiting:
            s.status.skip([boundary], "merged")
            return []
        fired = self.enqueue_run(s, boundary, place)
        details.earlier_jobs = [job.id for job in jobs] + [row[0] for row in fired]
        return fired

    def trigger_schedule(self, name: str) -> list[Row]:
        s = self.schedules.get(name)
        return self.trigger_run(name, self.now, s.payload_at(None)) if s else []

    def trigger_run(self, name: str, scheduled_for: int, payload: str | None) -> list[Row]:
        if (s := self.schedules.get(name)) is None:
            return []
        if payload is None and s.calendar and set(s.calendar.runs.values()) != {None}:
            raise InvalidOption
        id = self.enqueue_job(s, payload or s.payload_at(None), scheduled_for, s.expires_s, None)
        return [(id, s.name, s.queue, scheduled_for)]

    def enqueue_run(self, s: Schedule, boundary: int, place: int | None = None) -> list[Row]:
        expires_s = s.expires_s
        if s.details and expires_s is not None:
            expires_s -= self.now - boundary
        id = self.enqueue_job(s, s.payload_at(boundary), place or boundary, expires_s, s.unique_key)
        if id is None:
            s.status.skip([boundary], "merged")
            return []
        s.status.last_run_at, s.status.last_job_id = boundary, id
        return [(id, s.name, s.queue, boundary)]

    def enqueue_job(
        self, s: Schedule, payload: str, run_at: int, expires_s: int | None, unique_key: str | None
    ) -> int | None:
        if self.has_other_task(s.queue, unique_key, payload):
            unique_key = None
        return self.enqueue(
            s.queue,
            payload,
            run_at=run_at,
            priority=s.priority,
            max_attempts=s.max_attempts,
            expires_s=expires_s,
            unique_key=unique_key,
            serial_key=s.serial_key,
            **(s.details.job_options if s.details else {}),
        )

    def schedule_status(self) -> list[Row]:
        return [(name, *astuple(s.status)) for name, s in sorted(self.schedules.items())]

    def schedule_views(self) -> tuple[list[Row], list[Row], list[Row]]:
        """Return the rows of schedules, schedule_details and planned_runs."""
        schedules: list[Row] = []
        details: list[Row] = []
        runs: list[Row] = []
        for name, s in sorted(self.schedules.items()):
            schedules.append(tuple(getattr(s, column) for column in COLUMNS))
            plan: Row = (None, None)
            if s.calendar:
                plan = (sum(t > self.now for t in s.calendar.runs), s.calendar.planned_until)
                runs += [(name, t, s.payload_at(t)) for t in sorted(s.calendar.runs)]
            if d := s.details:
                details.append((name, d.catch_up, d.job_payload, *d.job_options.values(), *plan))
        return schedules, details, runs


def _json_array(values: list[Any] | None) -> str | None:
    """Join numbers or JSON texts into a JSON array."""
    return None if values is None else f"[{','.join(map(str, values))}]"


class Driver:
    @abstractmethod
    def run(self, sql: str, *values: Any) -> list[Row]: ...


class Postgres(Driver):
    @staticmethod
    def _timestamps(times: list[int] | None) -> list[datetime] | None:
        """Convert Unix seconds, less a fraction that the call must round up."""
        return None if times is None else [datetime.fromtimestamp(t - 0.75, UTC) for t in times]

    def set_schedule(self, *definition: str, **options: Any) -> int:
        options["run_times"] = self._timestamps(options["run_times"])
        options["payloads"] = _json_array(options["payloads"])
        marks = {"run_times": "%s::timestamptz[]", "start_at": "to_timestamp(%s)"}
        named = ", ".join(f"{name} => {marks.get(name, '%s')}" for name in options)
        sql = f"SELECT extract(epoch FROM alkstore.set_schedule(%s, %s, %s, %s::text, {named}))"
        return int(self.run(sql, *definition, *options.values())[0][0])

    def extend_calendar(
        self, name: str, spec: str, run_times: list[int], payloads: list[str] | None
    ) -> bool:
        sql = "SELECT alkstore.extend_calendar(%s, %s, %s::timestamptz[], %s::text)"
        times = self._timestamps(run_times)
        return bool(self.run(sql, name, spec, times, _json_array(payloads))[0][0])

    def trigger_schedule(self, name: str) -> list[Row]:
        sql = """
            SELECT job_id, name, queue, extract(epoch FROM boundary)::bigint
            FROM alkstore.trigger_schedule(%s)"""
        return self.run(sql, name)

    def schedule(self, name: str, spec: str, queue: str, payload: str, *options: Any) -> int:
        sql = """
            SELECT extract(epoch FROM alkstore.schedule(
              %s, %s, %s, %s::text, %s::bigint, %s::bigint, %s::bigint,
              to_timestamp(%s), %s, %s))::bigint"""
        return int(self.run(sql, name, spec, queue, payload, *options)[0][0])

    def unschedule(self, name: str) -> bool:
        return bool(self.run("SELECT alkstore.unschedule(%s)", name)[0][0])

    def fire_schedules(self, name: str | None) -> list[Row]:
        sql = """
            SELECT job_id, name, queue, extract(epoch FROM boundary)::bigint
            FROM alkstore.fire_schedules(%s)"""
        return self.run(sql, name)

    def schedule_views(self) -> tuple[list[Row], list[Row], list[Row]]:
        timestamps = {c: f"extract(epoch FROM {c})::bigint" for c in COLUMNS if c.endswith("_at")}
        columns = ", ".join({**timestamps, "payload": "payload::text"}.get(c, c) for c in COLUMNS)
        details = f"""
            SELECT {", ".join(DETAIL_COLUMNS).replace("job_payload", "job_payload::text")},
              extract(epoch FROM planned_until)::bigint
            FROM alkstore.schedule_details ORDER BY name"""
        runs = """
            SELECT name, extract(epoch FROM run_at)::bigint, payload::text
            FROM alkstore.planned_runs ORDER BY name, run_at"""
        schedules = f"SELECT {columns} FROM alkstore.schedules ORDER BY name"
        return self.run(schedules), self.run(details), self.run(runs)

    def pause_schedule(self, name: str) -> bool:
        return bool(self.run("SELECT alkstore.pause_schedule(%s)", name)[0][0])

    def resume_schedule(self, name: str) -> bool:
        return bool(self.run("SELECT alkstore.resume_schedule(%s)", name)[0][0])

    def trigger_run(self, name: str, scheduled_for: int, payload: str | None) -> list[Row]:
        sql = """
            SELECT job_id, name, queue, extract(epoch FROM boundary)::bigint
            FROM alkstore.trigger_run(%s, to_timestamp(%s + 0.75), %s::text)"""
        return self.run(sql, name, scheduled_for, payload)

    def schedule_status(self) -> list[Row]:
        return self.run("""
            SELECT name, paused, extract(epoch FROM last_run_at)::bigint, last_job_id, skipped_runs,
              extract(epoch FROM last_skipped_at)::bigint, last_skip_reason
            FROM alkstore.schedule_status ORDER BY name""")


class Sqlite(Driver):
    def set_schedule(self, *definition: str, **options: Any) -> int:
        options |= {name: _json_array(options[name]) for name in ("run_times", "payloads")}
        sql = f"""
            INSERT INTO alkstore_set_schedule(name, spec, queue, payload, {", ".join(options)})
            VALUES (?, ?, ?, ?{", ?" * len(options)})
            RETURNING (
              SELECT next_run_at FROM alkstore_schedules s
              WHERE s.name = alkstore_set_schedule.name)"""
        return int(self.run(sql, *definition, *options.values())[0][0])

    def extend_calendar(
        self, name: str, spec: str, run_times: list[int], payloads: list[str] | None
    ) -> bool:
        sql = """
            INSERT INTO alkstore_extend_calendar(name, spec, run_times, payloads)
            VALUES (?, ?, ?, ?) RETURNING name"""
        return bool(self.run(sql, name, spec, _json_array(run_times), _json_array(payloads)))

    def trigger_schedule(self, name: str) -> list[Row]:
        found = self.run("INSERT INTO alkstore_trigger_schedule(name) VALUES (?) RETURNING 1", name)
        fired = self.run("SELECT job_id, name, queue, boundary FROM alkstore_fired")
        assert len(found) == len(fired)
        return fired

    def schedule(self, name: str, spec: str, queue: str, payload: str, *options: Any) -> int:
        sql = """
            INSERT INTO alkstore_schedule(
              name, spec, queue, payload, priority, max_attempts, expires_s,
              start_at, unique_key, serial_key)
            VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
            RETURNING (
              SELECT next_run_at FROM alkstore_schedules s WHERE s.name = alkstore_schedule.name)"""
        return int(self.run(sql, name, spec, queue, payload, *options)[0][0])

    def unschedule(self, name: str) -> bool:
        sql = "INSERT INTO alkstore_unschedule(name) VALUES (?) RETURNING name"
        return bool(self.run(sql, name))

    def fire_schedules(self, name: str | None) -> list[Row]:
        self.run("INSERT INTO alkstore_fire_schedules(name) VALUES (?)", name)
        return self.run("SELECT job_id, name, queue, boundary FROM alkstore_fired")

    def schedule_views(self) -> tuple[list[Row], list[Row], list[Row]]:
        details = ", ".join((*DETAIL_COLUMNS, "planned_until"))
        return (
            self.run(f"SELECT {', '.join(COLUMNS)} FROM alkstore_schedules ORDER BY name"),
            self.run(f"SELECT {details} FROM alkstore_schedule_details ORDER BY name"),
            self.run("SELECT name, run_at, payload FROM alkstore_planned_runs ORDER BY 1, 2"),
        )

    def pause_schedule(self, name: str) -> bool:
        return bool(self.run("INSERT INTO alkstore_pause_schedule VALUES (?) RETURNING 1", name))

    def resume_schedule(self, name: str) -> bool:
        return bool(self.run("INSERT INTO alkstore_resume_schedule VALUES (?) RETURNING 1", name))

    def trigger_run(self, name: str, scheduled_for: int, payload: str | None) -> list[Row]:
        self.run("INSERT INTO alkstore_trigger_run VALUES (?, ?, ?)", name, scheduled_for, payload)
        return self.run("SELECT job_id, name, queue, boundary FROM alkstore_fired")

    def schedule_status(self) -> list[Row]:
        return self.run("SELECT * FROM alkstore_schedule_status ORDER BY name")
