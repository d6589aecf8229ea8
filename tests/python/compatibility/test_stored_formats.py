"""[version] What the task workers of each stored format have left runs once after an upgrade.

The upgrade tests in tests/python/sql cover the installation methods, with rows made by SQL calls.
"""

import json
from contextlib import nullcontext
from datetime import datetime, timedelta

import pytest

import alkstore
from alkstore._engines.installers import parse_version
from tests.harness.features import data_preserved, use_every_feature
from tests.harness.releases import FORMATS, installer, releases
from tests.python.helpers.clock import START, Clock
from tests.python.helpers.releases import run_release, tiered
from tests.python.helpers.workers import execute
from tools.lint.upgrade_steps import stored_objects

pytestmark = pytest.mark.slow

DAY = 86400
SHOP = """
from alkstore import tasks

app = tasks.App(name="shop")

def note(*args):
    job = tasks.current_job()
    print(job.payload["task"], job.run_at.isoformat(), *args)

plain = app.task(note, name="plain")
keyed = app.task(note, name="keyed")
app.task(note, name="daily", schedule=tasks.Daily("03:00", "Europe/Berlin"))
app.task(note, name="interval", schedule="@every 1d")
if hasattr(app, "on_dead"):
    app.on_dead(lambda dead: print("notice", "-", *dead.args))

if __name__ == "__main__":
    plain.enqueue("dead")
    app.store.queue("default").claim_one("w").fail("long " * 1000)
    plain.enqueue("live")
    if hasattr(keyed, "get_schedules"):
        keyed.schedule("a", tasks.Cron("0 3 10 9 *"), "calendar")
        keyed.schedule("b", "@every 2d", "interval")
"""
WORK = ("-m", "alkstore", "worker", "shop:app", "--burst")
FIRE_ONLY = (*WORK, "--queues", "other")


def since(first):
    return [version for version in FORMATS if parse_version(version) >= parse_version(first)]


@pytest.fixture
def shop(empty_target, tmp_path, monkeypatch):
    (tmp_path / "shop.py").write_text(SHOP)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ALKSTORE_URL", empty_target)
    return empty_target


def declare_tasks(release, target):
    """Install a release, fill it, and let its worker store the schedules. Return the clock."""
    run_release(release, "-m", "alkstore", "install")
    use_every_feature(target)
    clock = Clock(target)
    run_release(release, *WORK)
    return clock


def stop_clock_again(target):
    """An upgrade restores the real clock."""
    with alkstore.open(target) as store:
        execute(store, "DROP TABLE test_clock")
    return Clock(target)


def runs(output, task):
    """Return the time and the arguments of each run of the task."""
    lines = (line.split() for line in output.splitlines())
    return sorted((at, *args) for name, at, *args in lines if name == task)


def arguments(output, task):
    return sorted(argument for _, argument in runs(output, task))


def times(output, task):
    return [datetime.fromisoformat(at) for (at,) in runs(output, task)]


def days(count):
    return [START.date() + timedelta(days=n) for n in range(1, count + 1)]


WITH_TASKS = since("0.7.0")


@pytest.mark.parametrize("release", tiered(WITH_TASKS, (WITH_TASKS[0], WITH_TASKS[-1])))
def test_jobs_schedules_and_notices_run_once_after_an_upgrade(shop, release):
    clock = declare_tasks(release, shop)
    run_release(release, "shop.py")
    clock.advance(2 * DAY)
    run_release(release, *FIRE_ONLY)
    has_timers = release not in since("0.10.0")  # whose rows the upgrade converts
    with nullcontext() if has_timers else data_preserved(shop):
        alkstore.install(shop)
    stop_clock_again(shop).advance(2 * DAY)

    output = run_release(alkstore.__version__, *WORK)
    assert arguments(output, "plain") == ["live"]
    assert [at.date() for at in times(output, "daily")] == days(2)
    assert len(times(output, "interval")) == 1
    assert arguments(output, "notice") == (["dead"] if release in since("0.11.0") else [])
    keyed = ["calendar", "interval"] if release in since("0.13.0") else []
    assert arguments(output, "keyed") == keyed


REPORTS = """
import json, sys
from alkstore.tasks import App, Cron

app = App(name="shop")
report = app.task(lambda: None, name="report", **json.loads(sys.argv[1]))
for key in sys.argv[2:]:
    report.using(priority=7).schedule(key, Cron("0 3 * * *"))
app.worker(burst=True).run()
print(json.dumps({each.key: [each.queue, each.options] for each in report.get_schedules()}))
"""


def test_options_of_unknown_origin_stay_and_a_rollback_reads_the_new_form(shop):
    def deploy(release, *keys, **options):
        return json.loads(run_release(release, "-c", REPORTS, json.dumps(options), *keys))

    alkstore.install(shop)
    deploy("0.34.0", "old", max_attempts=5, backoff_base_s=5)
    deploy(alkstore.__version__, "new", max_attempts=5, backoff_base_s=5)
    with alkstore.open(shop) as store:
        view = "alkstore.schedules" if "://" in shop else "alkstore_schedules"
        payloads = dict(execute(store, f"SELECT name, CAST(payload AS text) FROM {view}"))
    assert json.loads(payloads["report/new"])["own_options"] == ["priority"]

    options = {"priority": 7, "backoff_base_s": 1, "expires_s": 60}
    found = deploy(alkstore.__version__, queue="mail", max_attempts=1, **options | {"priority": 1})
    old, new = options | {"max_attempts": 5}, options | {"max_attempts": 1}
    assert found == {"old": ["mail", old], "new": ["mail", new]}
    found = deploy("0.35.0", max_attempts=1, **options)
    assert found == {"old": ["default", old], "new": ["default", new]}


def test_timers_that_a_later_release_has_kept_catch_up_after_an_outage(shop):
    """The schedules of 0.7.0 to 0.9.0 enqueued timer jobs, which enqueued the tasks."""
    declare_tasks("0.8.1", shop).advance(2 * DAY)
    run_release("0.8.1", *FIRE_ONLY)
    run_release("0.31.0", "-m", "alkstore", "install")
    alkstore.install(shop)  # the real clock makes an outage of many years
    output = run_release(alkstore.__version__, *WORK)
    assert [at.date() for at in times(output, "daily")] == days(2 + 64)
    assert times(output, "interval") == [START + timedelta(days=1)]


def test_a_dead_timer_job_runs_its_task_when_it_is_revived(shop):
    declare_tasks("0.8.1", shop).advance(DAY)
    run_release("0.8.1", *FIRE_ONLY)
    fail_all = "for job in shop.app.store.queue('default').claim_batch('w', 9): job.fail()"
    run_release("0.8.1", "-c", f"import shop\n{fail_all}")
    alkstore.install(shop)
    stop_clock_again(shop).advance(DAY)
    with alkstore.open(shop) as store:
        queue = store.queue("default")
        queue.revive([job.id for job in queue.dead_jobs()])
    output = run_release(alkstore.__version__, *WORK)
    assert sorted(line.split()[0] for line in output.splitlines()) == ["daily", "interval"]


def test_every_release_has_the_tables_of_a_listed_format():
    def tables(version):
        return stored_objects(installer(version, "postgres"))

    listed = [tables(version) for version in FORMATS]
    assert [version for version in releases() if tables(version) not in listed] == []
