"""Loads an application and runs its worker until it shuts down."""

from __future__ import annotations

import logging
import sys
import time
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from typing import Any

from ..errors import AlkstoreError
from ..job import Handler, JobHandle
from ..stop import StopToken
from ..worker import HandlerLookup, Route, Worker
from ..worker.lifespan import Lifespan
from . import reload
from .application import Application
from .health import serving_health
from .limits import apply_limits
from .options import Options, configure_logging, flush_each_line
from .periodic import with_timer_jobs
from .scheduling import scheduling
from .termination import fork_if_process_1, limit_wait_at_exit, restoring_signals, stop_on_signals

log = logging.getLogger("alkstore")

Load = Callable[[], Application]

_SHORTEST_EXIT_WAIT_S = 1.0  # idle thread pools need a moment to end

# The handlers of this process, by queue. Each child process builds its own by loading the
# application again, so an application's handlers need not be picklable.
_handlers: dict[str, Handler | HandlerLookup] = {}
_lifespans: list[Lifespan] = []  # the application's, if it has one


def run(
    load: Load,
    options: Options,
    *,
    exits: bool = True,
    on_start: Callable[[Worker[Any]], None] | None = None,
) -> None:
    """Run the worker and the scheduler. Call this in the main thread.

    `load` must be picklable, because each child process calls it too. `exits` says that the process
    exits afterward. Otherwise, its signal handlers are restored and its exit is left alone.
    """
    with nullcontext() if exits else restoring_signals():
        _run(load, options, exits, on_start)


def _run(
    load: Load, options: Options, exits: bool, on_start: Callable[[Worker[Any]], None] | None
) -> None:
    if exits:
        fork_if_process_1()
    stop = StopToken()
    stop_on_signals(stop)
    if options.reload and not reload.follow_supervisor(stop):
        reload.supervise(stop, options)
        return
    application = _prepare_process(load, options)
    stop_on_signals(stop)  # again, in case the application installed its own handlers
    worker = _create_worker(application, load, options, stop)
    _log_start(application, worker, options)
    if on_start is not None:
        on_start(worker)
    scheduler = scheduling(application, stop, once=options.burst)
    status, exit_wait_s = 1, _SHORTEST_EXIT_WAIT_S
    try:
        with serving_health(options.health, worker) if options.health else nullcontext():
            if apply_limits(application, worker.handlers, stop):
                with scheduler if options.scheduler else nullcontext():
                    exit_wait_s = 0  # if run() raises, it leaves its running handlers behind
                    _run_worker(worker)
                    exit_wait_s = _exit_wait_s(stop, options.drain_s)
        log.info("worker %s stopped", worker.worker_id)
        status = 0
    except SystemExit as second_signal:
        status = int(second_signal.code or 0)
        raise
    finally:
        if exits:
            limit_wait_at_exit(status, exit_wait_s)


def _run_worker(worker: Worker[Any]) -> None:
    """Print the traceback of a child that cannot start, because a command's error is one line."""
    try:
        worker.run()
    except AlkstoreError as error:
        summary, found, frames = str(error).partition("\nTraceback")
        if not found:
            raise
        print(f"Traceback{frames}", file=sys.stderr)
        raise AlkstoreError(summary) from None


def _prepare_process(load: Load, options: Options) -> Application:
    """Load the application and set up logging, in the worker's process or in a child."""
    flush_each_line()
    application = load()
    configure_logging(options.log_level)
    declared = application.handlers
    # A handler finds the task by its name, so any of them can serve a queue that is not declared.
    fallback = next(iter(declared.values()))
    selected = {queue: declared.get(queue, fallback) for queue in options.queues or declared}
    _handlers.clear()
    _handlers.update(with_timer_jobs(selected))
    _lifespans[:] = [application.lifespan] if application.lifespan else []
    return application


def _lifespan() -> Any:
    return _lifespans[0]()


def _route(job: JobHandle[Any]) -> Route:
    handler = _handlers[job.queue]
    return handler._function(job) if isinstance(handler, HandlerLookup) else Route(handler)


def _create_worker(
    application: Application, load: Load, options: Options, stop: StopToken
) -> Worker[Any]:
    return Worker(
        application.store,
        dict.fromkeys(_handlers, HandlerLookup(_route)),
        concurrency=options.concurrency or options.processes or 1,
        processes=options.processes,
        max_jobs_per_process=options.max_jobs_per_process,
        start_timeout_s=options.start_timeout_s,
        initializer=partial(_prepare_process, load, options) if options.processes else None,
        lifespan=application.lifespan and _lifespan,
        worker_id=options.worker_id,
        stop=stop,
        timeout_s=options.timeout_s,
        drain_s=options.drain_s,
        sweep_s=options.sweep_s,
        burst=options.burst,
        tracebacks=True,
        stop_cancelled=options.stop_cancelled,
    )


def _log_start(application: Application, worker: Worker[Any], options: Options) -> None:
    log.info(
        "worker %s started; database: %s; queues: %s; %s: %d",
        worker.worker_id,
        application.database,
        ", ".join(worker.handlers),
        "processes" if options.processes else "concurrency",
        worker.concurrency,
    )
    if application.task_names:
        log.info("tasks: %s", ", ".join(sorted(application.task_names)))
    if options.scheduler:
        for task in application.periodic:
            log.info("schedule %s: %s", task.name, task.schedule)
    for queue in dict.fromkeys(options.queues or ()):
        if queue not in application.handlers:
            log.warning(
                "no task declares queue %r, so it gets only the jobs that are sent to it "
                "explicitly; the declared queues are: %s",
                queue,
                ", ".join(application.handlers),
            )


def _exit_wait_s(stop: StopToken, drain_s: float) -> float:
    """Return how long the application's threads may delay the exit: the rest of the drain."""
    now = time.monotonic()
    remaining_s = (stop._stopped_at or now) + drain_s - now
    # A drain period that ran out means that the worker released running jobs, unless it was empty.
    if drain_s and remaining_s <= 0:
        return 0
    return max(remaining_s, _SHORTEST_EXIT_WAIT_S)
