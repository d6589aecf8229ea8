"""Audit support for the binding workload: calls implied by handler runs, and process exits.

A Worker does not journal its own claims and acks. Each handler run implies a claim before it, and
possibly a settling call after it, whose outcome is unknown.
"""

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from tests.torture.binding_workload import CHILD_TIMEOUT_S, CRASHED
from tests.torture.database import PROCESS_QUEUE
from tests.torture.journal import Call

if TYPE_CHECKING:
    from tests.torture.history import History

# How long a process may take to exit after SIGTERM. This is far longer than its drain timeout, so
# that a busy machine causes no false findings.
TIMEOUT_S = 60

# The errors with which a Worker retries a job whose child process has ended.
KILLED = (
    "the handler's process was killed by SIGKILL, possibly because the system ran out of memory"
)
EXITED = f"the handler's process exited with status {CRASHED}"
TIMED_OUT = f"TimeoutError: the handler took longer than {CHILD_TIMEOUT_S} s"
# The errors with which it fails a job that has one attempt at a shutdown.
INTERRUPTED = [
    f"the handler was {state} at shutdown; its work may be half done, and max_attempts=1 keeps it "
    "from starting again"
    for state in ("cancelled", "still running")
]


def implied_claim(history: History, run: Call) -> Call:
    """Return the claim that must have preceded a handler run."""
    arguments = {"queue": run.arguments["row"]["queue"], "worker": run.arguments["worker"]}
    began = history.calls[0].start
    return replace(
        run, name="claim", arguments=arguments, start=began, done=run.start, end=run.start,
        result=None, happened=True,
    )  # fmt: skip


def implied_operations(run: Call, stopped: dict[str, float], killed: set[str]) -> Iterator[Call]:
    """Yield the calls that the worker may have made after the run or during shutdown."""
    name, *more = run.result or ["held"]
    unknown = replace(run, done=math.inf, end=math.inf, result=None, happened=None)
    if name != "held":
        yield replace(unknown, name=name, arguments={"more": more}, start=run.done)
    worker = run.actor.partition(".")[0]  # A child process is named WORKER.PID.
    if (stopped_at := stopped.get(worker, math.inf)) < run.done:
        yield replace(unknown, name="release", arguments={"more": []}, start=stopped_at)
        if run.arguments["row"].get("max_attempts", 1) == 1:  # A command does not know it.
            for error in INTERRUPTED:
                yield replace(unknown, name="fail", arguments={"more": [error]}, start=stopped_at)
    if run.arguments["row"]["queue"] == PROCESS_QUEUE:
        possible = {
            KILLED: run.actor in killed,
            EXITED: run.done == math.inf,
            TIMED_OUT: run.done - run.start > CHILD_TIMEOUT_S / 2,  # The limit starts earlier.
        }
        for error in filter(possible.get, possible):
            yield replace(unknown, name="retry", arguments={"more": [error, None]})


def sigterm_times(history: History) -> dict[str, float]:
    """Return the time at which each process was sent SIGTERM."""
    return {call.arguments["process"]: call.start for call in history.named("terminate")}


def findings(history: History, final: dict[str, Any]) -> Iterator[str]:
    yield from check_processes(history.calls, final)
    for call in history.named("wait_for_workers"):
        for queue, jobs in (call.result or {}).items():
            yield f"{jobs} ready jobs of queue {queue} were never claimed"
    for token, times in Counter(token for token, _ in final["booked"]).items():
        if times > 1:
            yield f"job ({token}) committed its result {times} times"


def check_processes(calls: list[Call], final: dict[str, Any]) -> Iterator[str]:
    for call in (call for call in calls if call.name == "terminate"):
        process, status = call.arguments["process"], call.result
        if status is None:
            yield f"{process} did not exit within {TIMEOUT_S} s of SIGTERM"
        elif status not in (0, CRASHED):
            yield f"{process} exited with status {status} after SIGTERM"
    for call in (call for call in calls if call.name == "ended"):
        # During start-up, a process may exit with status 1 because the database is down.
        if call.result != (CRASHED if call.arguments["started"] else 1):
            yield f"{call.arguments['process']} exited unexpectedly with status {call.result}"
    for child in final.get("survivors", []):
        yield f"the child process {child} outlived its worker"
    yield from final["thread_errors"]
