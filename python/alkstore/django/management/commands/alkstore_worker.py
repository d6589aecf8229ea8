"""`manage.py alkstore_worker`: runs a worker and a scheduler."""

from __future__ import annotations

from contextlib import suppress
from threading import Thread
from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser
from django.db import close_old_connections

from ....errors import AlkstoreError, LeadershipLost
from ....job import JobHandle
from ....stop import StopToken
from ....store import Store, open
from ....worker.worker import Worker
from ...database import target
from ...tasks import queues, run

_SWEEP_S = 60.0


class Command(BaseCommand):
    help = "Run a task worker and the scheduler. SIGTERM or Ctrl-C starts a graceful shutdown."

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument(
            "queue", nargs="*", help="queues to process (default: all QUEUES in TASKS)"
        )
        parser.add_argument(
            "--concurrency",
            type=int,
            default=1,
            help="number of tasks to run concurrently (default: 1)",
        )

    def handle(self, *, queue: list[str], concurrency: int, **_: Any) -> None:
        handlers = dict.fromkeys(queue or queues(), _run)
        stop = StopToken.on_signals()
        try:
            with open(target()) as store:
                worker = Worker(
                    store, handlers, concurrency=concurrency, stop=stop, sweep_s=_SWEEP_S
                )
                self.stdout.write(
                    f"worker {worker.worker_id} started; queues: {', '.join(handlers)}"
                )
                scheduler = Thread(target=_run_schedules, args=[store, stop])
                scheduler.start()
                try:
                    worker.run()
                finally:
                    stop.set()
                    scheduler.join()
        except AlkstoreError as error:
            raise CommandError(error) from error


def _run_schedules(store: Store, stop: StopToken) -> None:
    while not stop.is_set():
        with suppress(LeadershipLost):  # another worker is the leader now
            store.run_schedules(stop)


def _run(job: JobHandle[Any]) -> None:
    """Run a task, closing broken or expired connections around it as Django does for requests."""
    close_old_connections()
    try:
        run(job)
    finally:
        close_old_connections()
