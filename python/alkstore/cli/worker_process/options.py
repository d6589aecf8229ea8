"""The command-line options of a worker."""

from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Mapping
from typing import Any, NamedTuple

from ..._calls.arguments import at_least, public_name, seconds, sized_name
from ..._ops.text.durations import duration
from ...errors import AlkstoreError, InvalidName, InvalidOption
from ..http_server import parse_address


class Options(NamedTuple):
    """The values of the options that `add_options` declares."""

    queues: list[str] | None
    concurrency: int | None
    processes: int | None
    max_jobs_per_process: int | None
    start_timeout_s: float
    timeout_s: float | None
    drain_s: float
    sweep_s: float
    burst: bool
    reload: bool
    scheduler: bool
    stop_cancelled: bool
    log_level: str | None
    health: tuple[str, int] | None = None
    worker_id: str | None = None
    max_memory_mb: int | None = None
    cleanup_s: float | None = None
    prefetch_keys: bool = False
    recovery: bool = True
    recovery_dir: str | None = None

    def for_worker(self) -> dict[str, Any]:
        """Return the options that are arguments of `AppWorker`. The command handles the others."""
        own = ("queues", "reload", "log_level", "health")
        return {name: value for name, value in self._asdict().items() if name not in own}


def add_options(parser: ArgumentParser) -> None:
    """Declare the options. `read_options` collects their values."""
    parser.add_argument(
        "--queues",
        type=_queue_names,
        action="extend",
        metavar="NAMES",
        help="the queues to process, separated by commas; can be repeated (default: all of the "
        "application's queues)",
    )
    parser.add_argument(
        "--concurrency",
        type=_count,
        metavar="N",
        help="number of jobs to run at once, in threads or as coroutines (default: 1)",
    )
    parser.add_argument(
        "--processes",
        type=_count,
        metavar="N",
        help="run jobs in N child processes instead, one job at a time in each; use this for "
        "tasks that are CPU-bound or can crash or hang",
    )
    parser.add_argument(
        "--max-jobs-per-process",
        type=_count,
        metavar="N",
        help="replace a child process after this many jobs (default: never)",
    )
    parser.add_argument(
        "--max-memory-mb",
        type=_count,
        metavar="N",
        help="replace a child process that uses more than N MiB after a job (default: no limit)",
    )
    parser.add_argument(
        "--cleanup-s",
        type=duration,
        metavar="DURATION",
        help="how long a task that is stopped may clean up before its child process is killed "
        "(default: 3s)",
    )
    parser.add_argument(
        "--start-timeout-s",
        type=duration,
        default=60.0,
        metavar="DURATION",
        help="replace a child process that takes longer than this to start, and fail /healthz if "
        "the worker's startup does (default: 60s)",
    )
    parser.add_argument(
        "--timeout-s",
        type=duration,
        metavar="DURATION",
        help="time limit for tasks that do not declare one (default: no limit)",
    )
    parser.add_argument(
        "--drain-s",
        type=duration,
        default=25.0,
        metavar="DURATION",
        help="how long a graceful shutdown waits for running jobs before it releases them "
        "(default: 25s)",
    )
    parser.add_argument(
        "--sweep-s",
        type=duration,
        default=60.0,
        metavar="DURATION",
        help="how often to clean up expired jobs, old dead jobs and old history (default: 60s)",
    )
    parser.add_argument(
        "--burst",
        action="store_true",
        help="fire the schedules that are due, and exit when no job is ready or running",
    )
    parser.add_argument(
        "--reload",
        action="store_true",
        help="for development: restart when a Python file under the current directory changes",
    )
    parser.add_argument(
        "--no-scheduler",
        dest="scheduler",
        action="store_false",
        help="neither register nor fire schedules, because another worker does",
    )
    parser.add_argument(
        "--no-stop-cancelled",
        dest="stop_cancelled",
        action="store_false",
        help="let a running job finish after it is cancelled, instead of stopping its coroutine "
        "or process",
    )
    parser.add_argument(
        "--prefetch-keys",
        action="store_true",
        help="prefetch jobs with serial keys too, which speeds up short jobs with many keys; a "
        "crash then blocks more keys until their visibility timeout",
    )
    parser.add_argument(
        "--recovery-dir",
        metavar="PATH",
        help="the directory for the lock files with which workers on one machine detect a crash "
        "(default: the user's state directory)",
    )
    parser.add_argument(
        "--no-recovery",
        dest="recovery",
        action="store_false",
        help="if this worker crashes, let its jobs wait for their visibility timeout instead of "
        "restarting within seconds",
    )
    parser.add_argument(
        "--health",
        type=parse_address,
        metavar="HOST:PORT",
        help="serve /healthz and /readyz for liveness and readiness probes",
    )
    parser.add_argument(
        "--worker-id",
        metavar="NAME",
        help="the worker's name in logs and views, which should be unique (default: the host name, "
        "the process ID and a random suffix)",
    )
    parser.add_argument(
        "--log-level",
        type=str.lower,
        choices=("debug", "info", "warning", "error"),
        metavar="LEVEL",
        help="debug, info, warning or error (default: info, unless the application configures "
        "logging)",
    )


def read_options(parsed: Mapping[str, Any]) -> Options:
    """Collect the options from the parsed arguments. Raises InvalidOption."""
    options = Options(*(parsed[name] for name in Options._fields))
    if options.concurrency is not None:  # Django's call_command() bypasses the parser
        at_least(1, "--concurrency", options.concurrency)
    try:
        if isinstance(address := parsed["health"], str):
            options = options._replace(health=parse_address(address))
        if options.worker_id is not None:
            sized_name("--worker-id", options.worker_id)
    except (ArgumentTypeError, InvalidName) as error:
        raise InvalidOption(str(error).removeprefix("invalid_name: ")) from None
    if options.recovery_dir is not None and not (options.recovery and options.recovery_dir):
        problem = "is empty" if options.recovery else "conflicts with --no-recovery"
        raise InvalidOption(f"--recovery-dir {problem}: remove it")
    if options.burst and options.reload:
        raise InvalidOption(
            "--burst exits when the queues are empty, but --reload keeps running: pass only one"
        )
    if options.processes and options.concurrency not in (None, options.processes):
        raise InvalidOption(
            f"--concurrency {options.concurrency} conflicts with --processes {options.processes}: "
            "each process runs one job at a time, so pass only one of them"
        )
    for flag, value in (
        ("--max-jobs-per-process", options.max_jobs_per_process),
        ("--max-memory-mb", options.max_memory_mb),
        ("--cleanup-s", options.cleanup_s),
    ):
        if value is not None and not options.processes:
            raise InvalidOption(f"{flag} applies only to child processes: add --processes N")
    if options.cleanup_s is not None:
        seconds("--cleanup-s", options.cleanup_s, or_zero=True)
    if options.timeout_s is not None:
        seconds("--timeout-s", options.timeout_s)
    seconds("--drain-s", options.drain_s, or_zero=True)
    seconds("--start-timeout-s", options.start_timeout_s)
    seconds("--sweep-s", options.sweep_s)
    return options


def _queue_names(text: str) -> list[str]:
    try:
        return [public_name("queue", name.strip()) for name in text.split(",")]
    except AlkstoreError as error:
        raise ArgumentTypeError(f"invalid queue names {text!r}: {error}") from None


def _count(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise ArgumentTypeError(f"invalid count {text!r}: expected a whole number of at least 1")
    return int(text)
