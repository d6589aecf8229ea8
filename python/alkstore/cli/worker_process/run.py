"""The worker command: it loads an application, runs its worker and answers health checks."""

import logging
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from math import inf
from typing import Any

from ..._calls.arguments import split_tenant
from ..._engines.event_loops import replaces_default_loop
from ..._engines.interface import Engine
from ...errors import AlkstoreError, StoreClosed
from ...stop import StopToken, stop_on_signals
from ...tasks.core.deploy.shard_outage import is_partial_outage
from ...tasks.core.running.app_worker import Application, AppWorker, FindRoute
from ...worker import Worker
from ...worker.loggers import escape_controls
from ..http_server import serving
from . import reload
from .logs import configure_logging
from .options import Options
from .output import protect_output
from .termination import fork_if_process_1, limit_wait_at_exit, restoring_signals

log = logging.getLogger("alkstore")

Load = Callable[[], Application]

_SHORTEST_EXIT_WAIT_S = 1.0  # idle thread pools need a moment to end
_PROBE_INTERVAL_S = 2.0
_SLOW_PROBE_S = 5.0  # a database that takes longer to answer counts as down
# A rotation may take this long. After that, a restart may help, because it loads new credentials.
_LOGINS_REFUSED_S = 30.0

_loaded: Any = None  # the Application of this process; each child process loads its own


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
    stop_on_signals(stop, exits=True)
    if options.reload and not reload.follow_supervisor(stop):
        reload.supervise(stop, options)
        return
    application = _prepare_process(load, options)
    stop_on_signals(stop, exits=True)  # again, in case the application installed its own handlers
    worker = _create_worker(application, load, options, stop)
    worker.ends_process = exits
    _log_start(application, worker, options)
    if on_start is not None:
        on_start(worker)
    status = 1
    try:
        with _serving_health(options.health, worker) if options.health else nullcontext():
            _run_worker(worker)
        log.info("worker %s stopped", worker.worker_id)
        status = 0
    except SystemExit as second_signal:
        status = int(second_signal.code or 0)
        raise
    finally:
        if exits:
            limit_wait_at_exit(status, _exit_wait_s(worker, options.drain_s), worker.commands)


def _run_worker(worker: Worker[Any]) -> None:
    """Print the traceback of a child that cannot start, because a command's error is one line."""
    try:
        worker.run()
    except AlkstoreError as error:
        summary, found, frames = str(error).partition("\nTraceback")
        if not found:
            raise
        print(escape_controls(f"Traceback{frames}"), file=sys.stderr)
        raise AlkstoreError(summary) from None


def _prepare_process(load: Load, options: Options) -> Application:
    """Load the application and set up logging, in the worker's process or in a child."""
    global _loaded
    protect_output()
    _loaded = application = load()
    protect_output()  # again, in case the application installed its own streams
    configure_logging(options.log_level)
    replaces_default_loop()  # an invalid setting must stop the worker instead of failing its jobs
    return application


def _loaded_route() -> FindRoute:
    route: FindRoute = _loaded.route
    return route


def _open_loaded_lifespan() -> Any:
    return _loaded.lifespan()


def _create_worker(
    application: Application, load: Load, options: Options, stop: StopToken
) -> AppWorker:
    settings = options.for_worker()
    settings["concurrency"] = options.concurrency or options.processes or 1
    return AppWorker(
        application,
        options.queues or application.queues,
        _loaded_route,
        initializer=partial(_prepare_process, load, options) if options.processes else None,
        lifespan=application.lifespan and _open_loaded_lifespan,
        stop=stop,
        **settings,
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
        if {queue, split_tenant(queue)[0]}.isdisjoint(application.queues):
            log.warning(
                "no task declares queue %r, so it gets only the jobs that are sent to it "
                "explicitly; the declared queues are: %s",
                queue,
                ", ".join(application.queues),
            )


def _exit_wait_s(worker: AppWorker, drain_s: float) -> float:
    """Return how long the application's threads may delay the exit: the rest of the drain."""
    if worker.has_drained is None:
        return _SHORTEST_EXIT_WAIT_S
    if not worker.has_drained:  # run() has raised, and has left its running handlers behind
        return 0
    if worker.commands and worker.commands.has_unfinished_jobs:
        return 0
    now = time.monotonic()
    remaining_s = (worker.stop._stopped_at or now) + drain_s - now
    # A drain period that ran out means that the worker released running jobs, unless it was empty.
    if drain_s and remaining_s <= 0:
        return 0
    return max(remaining_s, _SHORTEST_EXIT_WAIT_S)


@contextmanager
def _serving_health(address: tuple[str, int], worker: Worker[Any]) -> Iterator[None]:
    """Answer health checks during the block. A request never waits for the database."""
    checks, done = _HealthChecks(worker), StopToken()
    with serving(address, checks) as port:
        log.info("health checks are served on port %d", port)
        threading.Thread(target=checks.probe, args=[done], name="health", daemon=True).start()
        try:
            yield
        finally:
            done.set()


class _HealthChecks:
    """A WSGI application, and the probe of the database that it reports."""

    def __init__(self, worker: Worker[Any]) -> None:
        self._worker = worker
        self._health = worker._health
        self._answered_at = -inf  # the latest probe, unless it failed
        self._back_at = -inf  # when the latest outage ended
        self._is_partial_outage = False
        self._is_locked_out = False

    def probe(self, done: StopToken) -> None:
        store, queue = self._worker.store, next(iter(self._worker.handlers))
        with suppress(StoreClosed), store._engine.session() as session:
            while not done.is_set():
                has_answered = False
                with suppress(Exception):  # the dispatcher logs the outage
                    session.execute(session.calls.next_due(queue))
                    has_answered = True
                is_failing = not (has_answered and self._health.claims_succeed)
                # A stall may be due to another queue's shard, which must not fail /healthz.
                is_failing |= self._health.has_stalled()
                self._is_partial_outage = is_failing and is_partial_outage(
                    store, session.execute, self._worker.handlers
                )
                if not (has_answered or self._is_partial_outage):
                    self._answered_at = -inf
                else:
                    if not self._is_database_up():
                        self._back_at = time.monotonic()
                    self._answered_at = time.monotonic()
                self._check_logins(store._engine, queue, is_connected=has_answered)
                done.wait(_PROBE_INTERVAL_S)

    def _check_logins(self, engine: Engine, queue: str, *, is_connected: bool) -> None:
        if is_connected and engine.logins_refused_since is not None:
            # An open connection outlives its password, so only a new one shows a recovery.
            with suppress(Exception), engine.session() as session:
                session.execute(session.calls.next_due(queue))
        since = engine.logins_refused_since
        self._is_locked_out = since is not None and time.monotonic() >= since + _LOGINS_REFUSED_S

    def _is_database_up(self) -> bool:
        return time.monotonic() - self._answered_at < _PROBE_INTERVAL_S + _SLOW_PROBE_S

    def _why_not_live(self) -> str | None:
        if self._is_locked_out:
            return "the database refuses the worker's credentials"
        return self._health.problem(self._back_at if self._is_database_up() else inf)

    def _why_not_ready(self) -> str | None:
        if self._worker.stop.is_set():
            return "the worker is shutting down"
        if self._worker._admission and self._worker._admission.refuses_any():
            return "the app's declarations have not been stored"
        if not self._is_database_up():
            return "the database is not answering"
        if not self._health.is_claiming():
            return "the worker is not claiming jobs"
        if not (self._health.claims_succeed or self._is_partial_outage):
            return "claims are not succeeding"
        if problem := self._why_not_live():
            return problem
        return "the dispatcher has stalled" if self._health.has_stalled() else None

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> list[bytes]:
        checks = {"/healthz": self._why_not_live, "/readyz": self._why_not_ready}
        if (check := checks.get(environ["PATH_INFO"].removesuffix("/"))) is None:
            status, text = "404 Not Found", "use /healthz or /readyz"
        elif problem := check():
            status, text = "503 Service Unavailable", problem
        else:
            status, text = "200 OK", "ok"
        start_response(status, [("Content-Type", "text/plain"), ("Cache-Control", "no-store")])
        return [] if environ["REQUEST_METHOD"] == "HEAD" else [f"{text}\n".encode()]
