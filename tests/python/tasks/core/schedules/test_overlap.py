"""The task option overlap=False. The tests claim the jobs, so that a run can last for days."""

from contextlib import ExitStack, closing

import pytest

from alkstore import InvalidOption, StopToken
from alkstore.tasks import App, Cron, Daily
from alkstore.tasks.core.deploy.startup import Startup
from tests.python.helpers.clock import after
from tests.python.helpers.workers import execute

DAY = 86400


@pytest.fixture
def deploy(installed_target, clock):
    """Return a function that stores the declarations of an app, and returns its only task."""
    with ExitStack() as stack:

        def start(name="poll", **options):
            app = stack.enter_context(closing(App(installed_target, name="shop")))
            task = app.task(lambda: None, name=name, visibility_timeout_s=99 * DAY, **options)
            startup = Startup(app._application(), ["default"], scheduler=True, burst=True)
            startup.run(StopToken())
            startup.update_schedules(StopToken())
            return task

        yield start


def claim(store):
    store.fire_schedules()
    return store.queue("default").claim_batch("w", 99)


def started_of_two(store, *names):
    for name in names * 2:
        store.trigger_schedule(name)
    return len(claim(store))


@pytest.mark.parametrize("is_declared", [True, False])
@pytest.mark.parametrize(
    ("when", "reason", "waiting_day"),
    [
        ("@every 1d", "merged", 2),
        (Cron("0 3 * * *"), "merged", 2),
        (Daily("03:00", "UTC", catch_up="latest"), "replaced", 5),
    ],
)
@pytest.mark.sampled
def test_one_run_waits_for_a_slow_one_and_the_others_are_recorded(
    store, engine, deploy, clock, is_declared, when, reason, waiting_day
):
    task = deploy(overlap=False, schedule=when if is_declared else None)
    if not is_declared:
        task.schedule(1, when)
    clock.advance(DAY)
    [slow] = claim(store)
    for days in (1, 1, 2):
        clock.advance(days * DAY)
        assert claim(store) == []
    assert slow.ack()
    [waiting] = claim(store)
    assert (waiting.created_at, waiting.ack(), claim(store)) == (after(waiting_day * DAY), True, [])
    view = "alkstore_schedule_status" if engine == "sqlite" else "alkstore.schedule_status"
    [skips] = execute(store, f"SELECT skipped_runs, last_skip_reason FROM {view}")
    assert tuple(skips) == (3, reason)


def test_triggered_and_enqueued_jobs_wait_for_a_run_and_its_retries(store, deploy, clock):
    task = deploy(overlap=False, schedule="@every 1d")
    clock.advance(DAY)
    [run] = claim(store)
    ids = [run.id, store.trigger_schedule("shop:poll").job_id, task.using(priority=1).enqueue()]
    ids += [store.trigger_run("shop:poll", after(0)).job_id, *task.enqueue_batch([task.prepare()])]
    assert run.retry(delay_s=60)
    assert claim(store) == []
    clock.advance(60)
    for id in ids:
        assert [(job.id, job.ack()) for job in claim(store)] == [(id, True)]


def test_each_key_runs_by_itself_unless_they_share_a_serial_key(store, deploy):
    task, long = deploy(overlap=False), "x" + "é" * 124
    for key in "ab":
        task.schedule(long + key, "@every 1d")
        task.using(serial_key="shared").schedule(key, "@every 1d")
    assert started_of_two(store, *(each.name for each in task.get_schedules())) == 3
    deploy()
    assert "serial_key" not in task.get_schedule(long + "a").options
    assert task.get_schedule("a").options["serial_key"] == "shared"


@pytest.mark.parametrize("overlap", [True, False])
def test_a_deploy_turns_the_option_on_or_off(store, deploy, clock, overlap):
    next_run_at = deploy(overlap=not overlap, schedule="@every 1d").schedule(1, "@every 1d")
    clock.advance(60)
    task = deploy(overlap=overlap, schedule="@every 1d")
    assert task.repair_schedules() == 0
    assert task.get_schedule(1).next_run_at == next_run_at
    assert started_of_two(store, "shop:poll", "poll/1") == (4 if overlap else 2)


def test_a_renamed_schedule_waits_for_its_earlier_run(store, deploy):
    deploy(overlap=False).schedule(1, "@every 1d")
    assert started_of_two(store, "poll/1") == 1
    assert deploy("fetch", overlap=False).repair_schedules(old_name="poll") == 1
    assert started_of_two(store, "fetch/1") == 0


def test_options_that_cannot_work_are_refused(deploy):
    with pytest.raises(InvalidOption, match="overlap must be True or False, not 'skip'"):
        deploy(overlap="skip")
    with pytest.raises(InvalidOption, match="combined with expires_s: use timeout_s"):
        deploy(overlap=False, schedule="@every 1d", expires_s=60)
    deploy().using(expires_s=60).schedule(1, "@every 1d")
    task = deploy(overlap=False)
    with pytest.raises(InvalidOption, match="'poll/1' has expires_s"):
        task.repair_schedules()
    for name, value in {"expires_s": 1, "delay_s": 1, "debounce_s": 1, "run_at": after(1)}.items():
        with pytest.raises(InvalidOption, match=f"overlap=False, which cannot .* with {name}"):
            task.using(**{name: value})
    with pytest.raises(InvalidOption, match="overlap=False"):
        task.after([])
