"""The previous release's `alkstore worker` runs the tasks of both releases through an upgrade."""

import subprocess
import sys

import pytest

import alkstore
from tests.harness.releases import releases, unpacked
from tests.python.helpers.releases import run_release
from tests.torture.upgrade import environment_for

pytestmark = pytest.mark.slow

PREVIOUS = releases()[-1]
SHOP = """
import sys
from datetime import datetime
from zoneinfo import ZoneInfo

import alkstore
from alkstore.tasks import App, current_job
from pydantic import BaseModel

app = App(name="shop", backoff_base_s=0)
app.limit("default", concurrency=1, shared=True)
app.on_dead(lambda dead: say("notice", dead.task))

def say(*words):
    print(*words, flush=True)

class Booking(BaseModel):
    at: datetime
    remind: bool = True

@app.task(name="hold")
def hold():
    say("started")
    sys.stdin.read()
    enqueue_all()

@app.task(name="book")
def book(booking: Booking):
    if current_job().attempt == 1:
        raise alkstore.Retry()
    say("book", current_job().tenant, booking.at.tzinfo, *booking.model_fields_set)

@app.task(name="total")
def total():
    say("total")
    raise alkstore.Fail()

def enqueue_all():
    booking = Booking(at=datetime(2030, 3, 22, 9, tzinfo=ZoneInfo("Europe/Berlin")))
    total.after([book.using(tenant="acme", serial_key="s").prepare(booking)]).enqueue()
"""


def test_the_previous_task_worker_keeps_running_after_an_upgrade(
    empty_target, tmp_path, monkeypatch
):
    (tmp_path / "shop.py").write_text(SHOP)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ALKSTORE_URL", empty_target)
    run_release(PREVIOUS, "-m", "alkstore", "install")
    run_release(PREVIOUS, "-c", "import shop; shop.hold.enqueue()")
    with subprocess.Popen(
        [sys.executable, "-m", "alkstore", "worker", "shop:app"],
        env=environment_for(unpacked(PREVIOUS)),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as worker:
        try:
            assert worker.stdout.readline() == "started\n"
            assert alkstore.install(empty_target)
            run_release(alkstore.__version__, "-c", "import shop; shop.enqueue_all()")
            worker.stdin.close()
            lines = [worker.stdout.readline().strip() for _ in range(6)]
        finally:
            worker.terminate()
    assert worker.returncode == 0
    assert sorted(lines) == sorted(2 * ["book acme Europe/Berlin at", "total", "notice total"])
    with alkstore.open(empty_target) as store:
        queue = store.queue("default")
        assert (queue.live_jobs(), queue.workers()) == ([], [])
