"""Reports the schedules from `Task.schedule()` whose task has changed since they were stored."""

import logging
from collections import Counter
from collections.abc import Collection
from functools import cache

from ...._calls.arguments import split_tenant
from ..enqueue.producer import Producer
from ..schedules.schedule_rows import Declaration, keyed_declarations
from .description import Application

log = logging.getLogger("alkstore")

_MOST_MESSAGES = 10


class StrandedSchedules:
    """Logs one warning for each task and problem, however many schedules have that problem."""

    def __init__(self, application: Application, served: Collection[str]) -> None:
        self._application = application
        self._queues = {split_tenant(queue)[0] for queue in (*application.queues, *served)}
        self._functions = {name.rpartition(".")[2] for name in application.task_names}
        self._reported: set[tuple[str, str]] = set()

    def report(self) -> None:
        """Log the problems that the previous call did not find. This never stops a worker."""
        try:
            counts, examples = self._find()
        except Exception as error:
            log.warning("cannot check the schedules that were added at run time: %s", error)
            return
        groups = [group for group, _ in counts.most_common() if group not in self._reported]
        self._reported = set(counts)
        for task, problem in groups[:_MOST_MESSAGES]:
            # Only the commands in a template are adapted to manage.py.
            text = f"%d schedule(s) of task %r {problem.replace('%', '%%')}. The first is %s"
            log.warning(text, counts[task, problem], task, examples[task, problem])
        if others := sorted({task for task, _ in groups[_MOST_MESSAGES:]}):
            log.warning("more schedules need repair_schedules(), those of the tasks %r", others)

    def _find(self) -> tuple[Counter[tuple[str, str]], dict[tuple[str, str], str]]:
        application, find_task = self._application, cache(self._application.find_task)
        counts: Counter[tuple[str, str]] = Counter()
        examples: dict[tuple[str, str], str] = {}
        for stored in keyed_declarations(application.store):
            if stored.owner == application.name or stored.base_queue in self._queues:
                for problem, detail in self._problems(stored, find_task(stored.task)).items():
                    counts[stored.task, problem] += 1
                    examples.setdefault((stored.task, problem), f"{stored.name!r}{detail}")
        return counts, examples

    def _problems(self, stored: Declaration, task: Producer | None) -> dict[str, str]:
        """Return a detail for each problem. The problems are the same for many schedules."""
        problems = {}
        if task is None:
            problem = (
                "cannot run, because this version has no such task: if it was renamed, call "
                f"repair_schedules(old_name={stored.task!r}) on the new task, and otherwise "
                "remove them with `alkstore unschedule`"
            )
            return {problem: ""} if self._had_task(stored) else {}
        queue, former_name = split_tenant(task.queue)[0], self._application.former_name
        if not task._schedules(self._application.store).is_own(stored):
            return {}
        if stored.is_left_behind(queue, self._queues):
            problem = f"do not use its queue {queue!r}: call the task's repair_schedules()"
            problems[problem] = f", in queue {stored.base_queue!r}"
        elif stored.owner == former_name:
            problem = f"still belong to {former_name!r}: call the task's repair_schedules()"
            problems[problem] = ""
        if stored.with_overlap(overlap := task._definition.overlap) != stored:
            option = "overlap=True" if overlap else "overlap=False"
            problems[f"do not have its {option}: call the task's repair_schedules()"] = ""
        if refusal := task._refusal(stored.payload):
            problem = "have arguments that it refuses: call its repair_schedules(convert=...)"
            problems[problem] = f": {refusal}"
        return problems

    def _had_task(self, stored: Declaration) -> bool:
        """False if the schedule of an unknown task may belong to another application."""
        application = self._application
        if stored.owner == application.name:  # several applications can have one default name
            return not application.has_default_name or stored.base_queue in self._queues
        # Moving a module changes the default names of both the application and its tasks.
        has_moved = stored.task.rpartition(".")[2] in self._functions
        return stored.owner == application.former_name or (
            application.has_default_name and has_moved
        )
