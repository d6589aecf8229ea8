"""Worker when it is interrupted by an exception, and when a handler forks."""

import signal
import subprocess
import sys
from typing import Any

import pytest

from alkstore import Store, Worker
from alkstore.worker.completer import Completer
from alkstore.worker.outcomes import Outcome
from tests.python.helpers.workers import count


@pytest.mark.parametrize("during", ["claim", "acks"])
def test_ctrl_c_during_a_database_call_leaves_no_job_claimed(
    store: Store, engine: str, monkeypatch: pytest.MonkeyPatch, during: str
) -> None:
    """The signal arrives before the worker has read a claim's result, or before it sends acks."""
    queue = store.queue("q")
    job_ids = queue.enqueue_batch(range(20))
    run_round = store._calls.run_round
    signals = [signal.SIGINT]

    def interrupted(execute: Any, work: Any) -> Any:
        result = run_round(execute, work) if during == "claim" else None
        if signals and (result or work.outcomes):
            signal.raise_signal(signals.pop())
        return result or run_round(execute, work)

    monkeypatch.setattr(store._calls, "run_round", interrupted)

    # Ctrl-C releases a job until its outcome is recorded, even after its handler's last statement.
    finished: set[int] = set()
    add = Completer.add

    def record_outcome(completer: Completer, outcome: Outcome, *args) -> bool:
        if outcome.call == "ack":
            finished.add(outcome.claimed.job.id)
        return add(completer, outcome, *args)

    monkeypatch.setattr(Completer, "add", record_outcome)
    with pytest.raises(KeyboardInterrupt):
        Worker(store, {"q": lambda job: None}).run()
    assert count(store, engine, "state = 'processing'") == 0
    assert count(store, engine, "attempts <> released") == 0
    assert {job_id for job_id in job_ids if queue.get_job(job_id) is None} == finished


# The forked child leaves the handler by returning, raising or calling sys.exit().
FORKS = """
import os, sys
import alkstore

target, how = sys.argv[1:]
stop = alkstore.StopToken()
parent = os.getpid()
children = []


def handle(job):
    os.write(1, f"job {job.payload} {os.getpid() == parent}\\n".encode())
    if job.payload == 20 and (child := os.fork()) != 0:
        children.append(child)
    elif job.payload == 20:
        sys.stdout.write("the end of the child\\n")  # into a buffer
        if how == "return":
            return
        if how == "raise":
            raise ValueError("in the child")
        sys.exit(int(how))
    if job.payload == 99:
        stop.set()


with alkstore.open(target) as store:
    store.queue("q").enqueue_batch(range(100))
    alkstore.Worker(store, {"q": handle}, stop=stop).run()
    print("the end", os.waitstatus_to_exitcode(os.waitpid(children[0], 0)[1]))
"""


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["def", "async def"])
@pytest.mark.parametrize(("how", "status"), [("return", 0), ("raise", 1), ("0", 0), ("7", 7)])
@pytest.mark.sampled
def test_a_forked_child_exits_when_the_handler_ends_and_runs_no_other_job(
    store: Store, target: str, how: str, status: int, kind: str
) -> None:
    code = FORKS.replace("def handle", f"{kind} handle")
    program = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", code, target, how]
    done = subprocess.run(program, capture_output=True, text=True, timeout=60)
    said = done.stdout.splitlines()
    assert said[-1] == f"the end {status}"
    jobs = [f"job {n} True" for n in range(100)]
    assert sorted(said[:-1]) == sorted([*jobs, "the end of the child"])
    assert ("ValueError: in the child" in done.stderr) == (how == "raise")
    assert store.queue("q").next_due() is None
