"""The `work` command, a worker that runs a shell command for each job."""

from __future__ import annotations

import argparse
import logging
from collections.abc import Iterable

from ...ops.durations import duration
from ...runner.termination import fork_if_process_1, stop_on_signals
from ...worker.worker import Worker
from ..database import open_store
from ..errors import WORKER_COMMANDS
from ..queue_names import queue_kind, queue_or_outbox
from ..shared_arguments import Subparsers, add_command, add_queue, add_url
from ..shell_handler import ShellHandler
from ..typos import is_interactive, warn_if_unknown_queue


def register(commands: Subparsers) -> None:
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
        "ALKSTORE_JOB_ID, ALKSTORE_ATTEMPT and ALKSTORE_COUNTED_ATTEMPT in its environment. "
        "Exit status 0 acks the job. Any "
        "other status retries it, and the status and standard error are stored as the job's "
        "error. SIGTERM, SIGINT or SIGHUP starts a graceful shutdown. "
        f"{WORKER_COMMANDS}",
    )
    command.set_defaults(usage_hint=WORKER_COMMANDS)
    add_queue(command)
    command.add_argument(
        "--exec",
        type=_parse_command,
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


def _parse_command(text: str) -> str:
    if text.strip() not in ("", "…"):
        return text
    # An empty command would ack every job. The ellipsis is the placeholder in doctor's remedies,
    # and was pasted without being replaced.
    raise argparse.ArgumentTypeError(
        f"invalid command {text!r}: pass the shell command that handles a job, such as ./send.sh"
    )


def _work(options: argparse.Namespace) -> Iterable[str]:
    fork_if_process_1()
    handler = ShellHandler(options.exec, options.timeout_s)
    with open_store(options) as store:
        worker = Worker(
            store,
            {queue_or_outbox(store, options): handler},
            concurrency=options.concurrency,
            poll_s=options.poll_s,
            drain_s=options.drain_s,
            worker_id=options.worker_id,
            sweep_s=options.sweep_s,
        )
        stop_on_signals(worker.stop)
        if is_interactive():
            warn_if_unknown_queue(options)
        logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
        logging.info(
            "worker %s: processing %s %r", worker.worker_id, queue_kind(options), options.queue
        )
        try:
            worker.run()
        finally:
            handler.kill()
    return []
