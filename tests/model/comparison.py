"""Compares the observable job state of each engine with the model after every step."""

from random import Random
from typing import Any

from tests.model.drivers import JOB_COLUMNS, STATS, Row, dispatch
from tests.model.job import Job
from tests.model.machine_base import MachineBase
from tests.model.tenants import base_queue

CONDITION = JOB_COLUMNS.index("condition")


class Comparison(MachineBase):
    def compare_jobs(self, rng: Random) -> None:
        jobs = sorted((*self.model.live.values(), *self.model.dead.values()), key=lambda j: j.id)
        rows = [self.expected_row(job) for job in jobs]
        # Also fetch one job by ID. It may not exist, or may belong to another queue.
        id, queue = rng.randint(0, len(self.ids) + 1), self.choose_queue(rng)
        requested = [row for row in rows if row[:2] == (id, queue)]
        stats = {q: self.model.queue_stats(q) for q in self.queues}
        due = {q: self.model.next_due(q) for q in self.queues}

        def observe(driver: Any) -> Any:
            jobs, requested, counts, timestamps = dispatch(
                driver, queue, "snapshot", self.engine_id(driver, id), self.queues
            )
            seen = {q: dict.fromkeys(STATS, 0) for q in self.queues}
            seen |= {q: dict(zip(STATS, row, strict=True)) for q, *row in counts}
            # For a job that is already due, an engine may report now or any earlier time.
            seen_due = {
                q: None if timestamp is None else max(timestamp, self.model.now)
                for q, timestamp in zip(self.queues, timestamps, strict=True)
            }
            jobs, requested = self.in_model_ids(driver, jobs), self.in_model_ids(driver, requested)
            for row in filter(self.is_unmarked_blocked, jobs if driver.blocks_lazily else ()):
                seen[row[1]][row[CONDITION]] -= 1
                seen[row[1]]["waiting"] += 1
                seems_due = (self.model.live[row[0]].unavailable_until or 0) + 1
                if seen_due[row[1]] == max(seems_due, self.model.opens_at(row[1])):
                    seen_due[row[1]] = due[row[1]]
            if driver.blocks_lazily:
                for parent in filter(lambda job: job.waits_for_children, self.model.live.values()):
                    q, opens_at = parent.queue, self.model.opens_at(parent.queue)
                    if seen_due[q] in (opens_at, max(opens_at, parent.run_at)):
                        seen_due[q] = due[q]
                jobs, requested = (
                    [*map(self.normalize_blocked, jobs)],
                    [*map(self.normalize_blocked, requested)],
                )
            return sorted(jobs, key=lambda row: row[0] or 0), requested, seen, seen_due

        self.assert_agree((rows, requested, stats, due), observe)

    def compare_limits(self) -> None:
        if not self.uses_limits:
            return
        queues = sorted(filter(self.model.current_limit, self.model.limits))
        settings = sorted((queue, *limit) for queue, limit in self.model.own_limits.items())
        self.assert_agree(settings, lambda driver: driver.limits())
        for driver in self.drivers:
            jobs = self.in_model_ids(driver, driver.jobs()) if driver.blocks_lazily else []
            seem_ready = self.queues_that_seem_ready(jobs)
            actual = driver.limit_usage()
            if driver.blocks_lazily:
                has_backlog = {queue for queue, _, backlog, _ in actual if backlog}
                parents = self.queues_of_waiting_parents()
                seem_ready |= has_backlog & {*parents, *map(base_queue, parents)}
            expected = [(q, *self.model.limit_usage(q, seem_ready)) for q in queues]
            assert actual == expected, (
                f"{type(driver).__name__}: {actual}, but the model has {expected}"
            )
            assert driver.shared_limits() == [
                (queue, *self.model.shared_limits[queue], slots_in_use, held_by)
                for queue, slots_in_use, _, held_by in expected
                if queue in self.model.shared_limits
            ]

    def compare_history(self) -> None:
        if not self.uses_settings:
            return
        self.assert_agree(self.model.queue_settings(), lambda driver: driver.queue_settings())
        self.assert_agree(
            sorted(self.model.history),
            lambda driver: sorted(self.in_model_ids(driver, driver.history())),
        )

    def compare_children(self) -> None:
        def observe(driver: Any) -> list[Row]:
            ids = self.model_ids[self.drivers.index(driver)]
            return sorted(
                (ids[parent], ids[id], *rest) for parent, id, *rest in driver.child_jobs()
            )

        if self.uses_children:
            self.assert_agree(self.model.child_jobs(), observe)
            self.assert_agree(
                self.model.batches(),
                lambda driver: sorted(self.in_model_ids(driver, driver.batches())),
            )

    def compare_tenants(self, rng: Random) -> None:
        if not self.uses_tenants:
            return
        queue = self.queue_or_base(rng, self.choose_queue(rng, "aB"))
        after, n = rng.choice((None, None, "", *self.queues)), rng.choice((None, 1, 2))
        for driver in self.drivers:
            jobs = self.in_model_ids(driver, driver.jobs()) if driver.blocks_lazily else []
            unmarked = {row[0]: row[CONDITION] for row in jobs if self.is_unmarked_blocked(row)}
            listed = driver.active_tenants(queue, None, None)
            active = set(self.model.active_tenants(queue))
            if driver.blocks_lazily:
                seem_active = self.queues_that_seem_ready(jobs) | self.queues_of_waiting_parents()
                active |= {q for q in listed if q in seem_active and not self.model.is_paused(q)}
            page = sorted(q for q in active if q > (after or ""))[:n]
            stats = self.model.queue_totals(unmarked), self.model.tenant_stats(unmarked)
            expected = (sorted(active), page, *stats)
            actual = (listed, driver.active_tenants(queue, after, n), *driver.tenant_views())
            assert actual == expected, (
                f"{type(driver).__name__}: {actual}, but the model has {expected} "
                f"({n} tenants of {queue} after {after})"
            )

    def queues_of_waiting_parents(self) -> set[str]:
        """On PostgreSQL these may seem due, until a claim finds that the parent must still wait."""
        return {job.queue for job in self.model.live.values() if job.waits_for_children}

    def queues_that_seem_ready(self, jobs: list[Row]) -> set[str]:
        return {
            row[1] for row in filter(self.is_unmarked_blocked, jobs) if row[CONDITION] == "ready"
        }

    def is_unmarked_blocked(self, row: Row) -> bool:
        """Return True for a blocked job that shows as ready or delayed until a claim reaches it."""
        job = self.model.live.get(row[0])
        if not (job and job.blocked and job.serial_key) or job.expired(self.model.now):
            return False
        return bool(row[CONDITION] == ("delayed" if job.unavailable(self.model.now) else "ready"))

    def normalize_blocked(self, row: Row) -> Row:
        """Show an unmarked blocked job as "waiting", as the model does."""
        if self.is_unmarked_blocked(row):
            return (*row[:CONDITION], "waiting", *row[CONDITION + 1 :])
        return row

    def expected_row(self, job: Job) -> Row:
        stored = {"job_id": job.id, "condition": job.condition(self.model.now)}
        return tuple(stored.get(column) or getattr(job, column) for column in JOB_COLUMNS)
