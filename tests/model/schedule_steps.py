"""State machine steps for schedules and calendars."""

from random import Random
from typing import Any

from tests.model.drivers import JOB_COLUMNS
from tests.model.history import NOTICE
from tests.model.job import InvalidOption
from tests.model.machine_base import KEYS, MachineBase

SCHEDULES = ("s1", "s2")
# Includes two spellings of one interval, and an interval short enough to miss more than the 64
# boundaries that fire at once.
SPECS = ("@every 60s", "@every 1m", "@every 1m", "@every 100s", "@every 2s")
CALENDAR_SPECS = ("monthly", "monthly", "monthly", "0 6 * * *")
PAYLOADS = ("1", '{"n":  1.0}', '{"task": "send"}', '{"task": "report"}')
PAYLOAD = JOB_COLUMNS.index("payload")


class ScheduleSteps(MachineBase):
    def choose_schedule_options(self, rng: Random) -> dict[str, Any]:
        start = rng.choice((None, None, None, None, None, 0, 7, 60, -60, -100))
        serial_key = rng.choice((None, None, *KEYS))
        return {
            "priority": rng.choice((None, 1)),
            "max_attempts": rng.choice((None, 1, 9)),
            "expires_s": None if serial_key else rng.choice((None, 1, 100)),
            "start_at": None if start is None else self.model.now + start,
            "unique_key": rng.choice((None, None, *KEYS)),
            "serial_key": serial_key,
        }

    def choose_runs(self, rng: Random, near: int) -> tuple[list[int], list[str] | None]:
        """Return run times, which may be unordered, repeated or past, and their payloads."""
        offsets = (-70, -5, -1, 0, 0, 1, 1, 2, 3, 5, 9, 30, 60, 100)
        times = [near + offset for offset in rng.choices(offsets, k=rng.choice((0, 1, 4, 8, 8)))]
        if rng.random() < 0.1:
            times += range(near, near + 70)  # More than are made up at once.
        # These have no white space, which SQLite would remove.
        payloads = [rng.choice(("null", '"a"', f'{{"run":{n}.0}}')) for n in range(len(times))]
        return times, rng.choice((None, payloads))

    def schedule(self, rng: Random) -> None:
        options = self.choose_schedule_options(rng)
        payload = rng.choice(PAYLOADS)
        definition = (
            rng.choice(SCHEDULES),
            rng.choice(SPECS),
            self.choose_queue(rng, "aB"),
            payload,
        )
        arguments: Any = (*definition, *options.values())
        self.log_step(f"schedule {arguments}")
        runs = self.model.fire_if_retimed(*definition[:2], options["start_at"], None)
        expected = self.model.schedule(*arguments)
        self.assert_agree(expected, lambda driver: driver.schedule(*arguments))
        self.map_runs([run[0] for run in runs])
        self.compare_schedules()

    def set_schedule(self, rng: Random) -> None:
        options = self.choose_schedule_options(rng) | {
            "run_times": None,
            "payloads": None,
            "job_payload": rng.choice((None, '{"job":  2}')),
            "catch_up": rng.choice((None, "all", "latest", "latest", "merge", "merge", "merge")),
            "visibility_timeout_s": rng.choice((None, 5, 1000)),
            "backoff_base_s": rng.choice((None, 0, 1000)),
            "dead_letter_retention_s": rng.choice((None, 5)),
        }
        if rng.random() < 0.5:  # Keys would often hide the effect of catch_up.
            options |= {"unique_key": None, "serial_key": None}
        spec = rng.choice(SPECS)
        if rng.random() < 0.6:
            spec = rng.choice(CALENDAR_SPECS)
            options["run_times"], options["payloads"] = self.choose_runs(rng, self.model.now)
            options["start_at"] = None
        definition = (
            rng.choice(SCHEDULES),
            spec,
            self.choose_queue(rng, "aaaaB"),
            rng.choice(PAYLOADS),
        )
        self.log_step(f"set_schedule {definition}, {options}")
        runs = self.model.fire_if_retimed(
            *definition[:2], options["start_at"], options["run_times"]
        )
        expected = self.model.set_schedule(*definition, **options)
        self.assert_agree(expected, lambda driver: driver.set_schedule(*definition, **options))
        self.map_runs([run[0] for run in runs])
        self.compare_schedules()

    def map_runs(self, ids: list[int]) -> None:
        """Find the jobs that a change of timing has fired, and cancel all but the first three."""
        found = []
        for position, driver in enumerate(self.drivers if ids else ()):
            known = {engine_ids[position] for engine_ids in self.ids.values()}
            runs = (row[0] for row in driver.jobs() if not NOTICE.match(row[PAYLOAD]))
            found.append(sorted(set(runs) - known))
            assert len(found[-1]) == len(ids), f"{type(driver).__name__}: {found[-1]}, not {ids}"
        for id, *engine_ids in zip(ids, *found, strict=True):
            self.map_ids(id, engine_ids)
        for id in ids[3:]:
            self.cancel_job(self.model.live[id].queue, id)

    def extend_calendar(self, rng: Random) -> None:
        name, near = rng.choice(SCHEDULES), self.model.now
        if (schedule := self.model.schedules.get(name)) and schedule.calendar:
            near = rng.choice((near, schedule.calendar.planned_until))
        arguments = (name, rng.choice(CALENDAR_SPECS), *self.choose_runs(rng, near))
        self.log_step(f"extend_calendar {arguments}")
        expected = self.model.extend_calendar(*arguments)
        self.assert_agree(expected, lambda driver: driver.extend_calendar(*arguments))
        self.compare_schedules()

    def unschedule(self, rng: Random) -> None:
        name = rng.choice(SCHEDULES)
        self.log_step(f"unschedule {name}")
        expected = self.model.unschedule(name)
        self.assert_agree(expected, lambda driver: driver.unschedule(name))
        self.compare_schedules()

    def fire_schedules(self, rng: Random, name: str | None = None) -> None:
        self.enqueue_runs("fire_schedules", name or rng.choice((None, None, *SCHEDULES)))

    def trigger_schedule(self, rng: Random) -> None:
        self.enqueue_runs("trigger_schedule", rng.choice(SCHEDULES))

    def trigger_run(self, rng: Random) -> None:
        past = self.model.now - rng.choice((0, 1, 500))
        self.enqueue_runs("trigger_run", rng.choice(SCHEDULES), past, rng.choice((None, *PAYLOADS)))

    def pause_or_resume_schedule(self, rng: Random) -> None:
        call = rng.choice(("pause_schedule", "resume_schedule", "resume_schedule"))
        name = rng.choice(SCHEDULES)
        self.log_step(f"{call} {name}")
        expected = getattr(self.model, call)(name)
        self.assert_agree(expected, lambda driver: getattr(driver, call)(name))
        self.compare_schedules()

    def enqueue_runs(self, call: str, name: str | None, *more: Any) -> None:
        if self.is_full():
            return
        self.log_step(f"{call} {name or 'all'} {more}")
        try:
            expected = getattr(self.model, call)(name, *more)
        except InvalidOption:
            self.assert_refused(lambda driver: getattr(driver, call)(name, *more))
            return
        fired = self.on_each_driver(lambda driver: getattr(driver, call)(name, *more))
        for position, row in enumerate(expected):
            self.map_ids(row[0], [rows[position][0] for rows in fired if position < len(rows)])
        for driver, rows in zip(self.drivers, fired, strict=True):
            actual = self.in_model_ids(driver, rows)
            assert actual == expected, (
                f"{type(driver).__name__}: {actual}, but the model has {expected}"
            )
        self.compare_schedules()

    def compare_schedules(self) -> None:
        self.assert_agree(self.model.schedule_views(), lambda driver: driver.schedule_views())
        self.assert_agree(self.model.schedule_status(), self.read_status)

    def read_status(self, driver: Any) -> list[tuple[Any, ...]]:
        return [
            (*row[:3], row[3] and self.in_model_ids(driver, [row[3:]])[0][0], *row[4:])
            for row in driver.schedule_status()
        ]
