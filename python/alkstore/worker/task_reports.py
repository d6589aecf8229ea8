"""Statistics by task, which a worker sends after each check-in."""

import json
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

from .._calls import Calls, chunks
from .._calls.workers import check_in_tasks
from .._consume.maintenance import Maintenance
from .._engines.interface import Session
from ..errors import Busy, StoreClosed, Unavailable
from .busy_warning import BusyWarning

# The limits of the contract's [check-in-tasks] clause. One more entry is left for "(other)".
_MAX_NAMES = 255
_MAX_NAME_CHARACTERS = 200

_TASKS_PER_STATEMENT = 100  # on SQLite, where the statement holds the write lock
_OUTCOMES = {"ack": "done", "retry": "retried", "fail": "failed"}
_MS = timedelta(milliseconds=1)


class TaskMaintenance(Maintenance):
    """Adds `check_in_tasks` and the `BusyWarning` to the maintenance thread.

    The call has its own counters and statements, so that neither it nor `check_in` is repeated or
    left out when the other fails. Attempts whose route names no task count as `default_task`.
    """

    def __init__(
        self,
        *arguments: Any,
        busy_warning: BusyWarning | None = None,
        default_task: str = "",
        **options: Any,
    ) -> None:
        super().__init__(*arguments, **options)
        self._busy_warning = busy_warning
        self._default_task = default_task
        self._unsent: dict[str, dict[str, _Counts]] = defaultdict(lambda: defaultdict(_Counts))
        self._task_failure_logged = False

    def _aggregate(self) -> None:
        for queue, activity in self._activity.items():
            if not activity.finished:
                continue
            tasks = self._unsent[queue]
            for attempt, number in activity.aggregate().items():
                call, claimed_at, run_at, run_ms, created_at, held_ms, task = attempt
                task = task or self._default_task
                if task not in tasks and len(tasks) >= _MAX_NAMES:
                    task = "(other)"
                # The database's times are whole seconds, and run_at may have been backdated.
                queued_ms = max(0, (claimed_at - max(run_at, created_at)) // _MS)
                tasks[task].add(call, max(0, run_ms), queued_ms + held_ms, number)

    def _check_in(self, session: Session) -> float:
        interval_s = super()._check_in(session)
        if not self._stopping:
            self._report_tasks(session)
            if self._busy_warning:
                self._busy_warning.check(session, time.monotonic())
        return interval_s

    def _check_out(self, session: Session) -> None:
        super()._check_out(session)  # first, because a shutdown waits only briefly
        self._report_tasks(session)

    def _report_tasks(self, session: Session) -> None:
        if not self._unsent:
            return
        has_failed = previous_failed = False
        for reports in self._task_batches(session.calls):
            started_at = time.monotonic()
            try:
                session.execute(check_in_tasks(session.calls, reports))
            except StoreClosed:
                raise
            except Exception as error:
                self._report_task_failure(list(reports), error)
                has_failed = True
                if previous_failed:  # the cause is probably not the queue
                    break
                previous_failed = True
            else:
                previous_failed = False
                for queue in reports:
                    del self._unsent[queue]
                if self._unsent:
                    time.sleep(chunks.pause_after(session.calls, time.monotonic() - started_at))
        if not has_failed:
            self._task_failure_logged = False

    def _task_batches(self, calls: Calls) -> Iterator[dict[str, str]]:
        """Yield the `tasks` arguments by queue, grouped by statement."""
        batch, size = {}, 0
        for queue, tasks in list(self._unsent.items()):
            entries = [counts.entry(task) for task, counts in tasks.items()]
            batch[queue] = json.dumps(entries, ensure_ascii=False)
            size += len(entries)
            if size >= _TASKS_PER_STATEMENT or not calls.IS_SQLITE:
                yield batch
                batch, size = {}, 0
        if batch:
            yield batch

    def _report_task_failure(self, queues: list[str], error: Exception) -> None:
        """Try these queues last next time. Drop a refused report, which might never be accepted."""
        for queue in queues:
            tasks = self._unsent.pop(queue)
            if isinstance(error, Busy | Unavailable):
                self._unsent[queue] = tasks
        self._task_failure_logged = (
            self._task_failure_logged
            or self._failure_logged
            or self._log_throttled(
                "queue %r: check-in failed: %s; jobs are not affected", queues[0], error
            )
        )


class _Counts:
    """The unsent attempts of one task. Rounding keeps a histogram below 200 keys."""

    def __init__(self) -> None:
        self._sums: Counter[str] = Counter()
        self._took: Counter[int] = Counter()
        self._waited: Counter[int] = Counter()

    def add(self, call: str, took_ms: int, waited_ms: int, number: int) -> None:
        self._sums[_OUTCOMES[call]] += number
        self._sums["took_ms"] += took_ms * number
        self._sums["waited_ms"] += waited_ms * number
        self._took[_rounded(took_ms)] += number
        self._waited[_rounded(waited_ms)] += number

    def entry(self, task: str) -> dict[str, object]:
        name = task[:_MAX_NAME_CHARACTERS].replace("\0", "?").encode(errors="replace").decode()
        return {"task": name, "took": self._took, "waited": self._waited, **self._sums}


def _rounded(ms: int) -> int:
    """Round half up to three significant bits, as the database does."""
    step = 1 << max(0, ms.bit_length() - 3)
    return (ms + step // 2) // step * step
