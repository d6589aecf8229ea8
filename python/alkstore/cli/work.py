"""The command work."""

from __future__ import annotations

import argparse
import logging
import signal
import sys
from collections.abc import Iterable
from types import FrameType

from ..stop import StopToken
from ..worker.worker import Worker
from .command import Command
from .common import Commands, add_command, add_queue, add_url, jobs_of, kind, opened
from .durations import duration
from .typos import is_interactive, warn_if_unknown_queue


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "work",
        _work,
        "run a worker that executes a shell command for each job",
        [
            "alkstore work emails --exec ./send.sh",
            "alkstore work thumbnails --exec 'python3 -m thumbnails' --concurrency 8",
        ],
        grant="worker",
        details="The command receives the payload on standard input, and ALKSTORE_QUEUE, "
        "ALKSTORE_JOB_ID and ALKSTORE_ATTEMPT in its environment. Exit status 0 acks the job. Any "
        "other status retries it, and the status and standard error are stored as the job's "
        "error. SIGTERM or SIGINT starts a graceful shutdown.",
    )
    add_queue(command)
    command.add_argument(
        "--exec",
        type=_command,
        metavar="COMMAND",
        required=True,
        help="the shell command to run for each job",
    )
    command.add_argument(
        "--concurrency",
        type=int,
        default=1,
        metavar="N",
        help="number of jobs to run concurrently (default: 1)",
    )
    command.add_argument(
        "--poll-s",
        type=duration,
        default=5.0,
        metavar="DURATION",
        help="polling interval, in case a wake-up notification is missed (default: 5s)",
    )
    command.add_argument(
        "--drain-s",
        type=duration,
        default=25.0,
        metavar="DURATION",
        help="how long a graceful shutdown waits before it kills running commands and releases "
        "their jobs (default: 25s)",
    )
    command.add_argument(
        "--timeout-s",
        type=duration,
        metavar="DURATION",
        help="kill a command that runs longer than this and retry its job (default: no limit)",
    )
    command.add_argument(
        "--worker-id",
        metavar="NAME",
        help="the name shown by `alkstore jobs` (default: host, process ID and a random suffix)",
    )
    command.add_argument(
        "--sweep-s",
        type=duration,
        metavar="DURATION",
        help="how often to sweep the queue, as `alkstore sweep` does (default: never)",
    )
    add_url(command)


def _command(text: str) -> str:
    if text.strip() not in ("", "…"):
        return text
    # An empty one would ack all jobs; the dots stand for yours where the doctor says what to type.
    raise argparse.ArgumentTypeError(
        f"invalid command {text!r}: pass the shell command that handles a job, such as ./send.sh"
    )


def _work(options: argparse.Namespace) -> Iterable[str]:
    command = Command(options.exec, options.timeout_s)
    with opened(options) as store:
        worker = Worker(
            store,
            {jobs_of(store, options): command},
            concurrency=options.concurrency,
            stop=_stop(),
            poll_s=options.poll_s,
            drain_s=options.drain_s,
            worker_id=options.worker_id,
            sweep_s=options.sweep_s,
        )
        if is_interactive():
            warn_if_unknown_queue(options)
        logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
        logging.info("worker %s: processing %s %r", worker.worker_id, kind(options), options.queue)
        try:
            worker.run()
        finally:
            command.kill()
    return []


def _stop() -> StopToken:
    """At the first signal the worker drains; at the second it goes, and its commands with it."""

    def leave(number: int, frame: FrameType | None) -> None:
        for ignored in (signal.SIGTERM, signal.SIGINT):  # the jobs are to be handed back
            signal.signal(ignored, signal.SIG_IGN)
        sys.exit(128 + number)

    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, leave)
    return StopToken.on_signals()
