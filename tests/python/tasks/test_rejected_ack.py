"""A worker does not ack a job after the task's own ack, checkpoint or result was rejected."""

import subprocess
import sys

import pytest

from alkstore import Worker
from alkstore.testing import drain
from tests.python.helpers.clock import Clock

pytestmark = pytest.mark.slow

# Setting the clock back makes the claim valid again, as a heartbeat with a slow commit does.
SCRIPT = """
import sys
from alkstore.tasks import App, current_job

app = App(sys.argv[1])

def move_clock(seconds):
    step = f"interval '{seconds} s'" if sys.argv[1].startswith("postgresql:") else seconds
    with app.store.transaction() as tx:
        tx.connection.execute(f"UPDATE test_clock SET now = now + {step}")

@app.task(name="second")
def second():
    print("second", flush=True)

@app.task(name="first", backoff_base_s=0)
def first():
    late_s = 301 if current_job().attempt == 1 else 0
    move_clock(late_s)
    print(len(app.continue_with([second.prepare()])), flush=True)
    move_clock(-late_s)

if __name__ == "__main__":
    first.enqueue()
    app.worker(burst=True, prefetch=0, **{sys.argv[2]: 1}).run()
"""


@pytest.mark.parametrize("option", ["concurrency", "processes"])
@pytest.mark.sampled
def test_a_job_runs_again_if_its_continuation_was_rejected(installed_target, tmp_path, option):
    Clock(installed_target)
    (tmp_path / "shop.py").write_text(SCRIPT)
    command = [sys.executable, tmp_path / "shop.py", installed_target, option]
    assert subprocess.check_output(command, text=True, timeout=120).split() == ["0", "1", "second"]


@pytest.mark.parametrize("run", [drain, lambda *args: Worker(*args, burst=True).run()])
@pytest.mark.parametrize("method", ["set_progress", "set_result", "heartbeat"])
@pytest.mark.sampled
def test_a_job_runs_again_after_any_rejected_call(store, clock, method, run):
    queue, replies = store.queue("q", backoff_base_s=0), []
    queue.set_history(600)
    queue.enqueue(1)

    def handle(job):
        clock.advance(late_s := 0 if replies else 301)
        replies.append(getattr(job, method)(60))
        clock.advance(-late_s)

    run(store, {"q": handle})
    assert replies == [False, True]
