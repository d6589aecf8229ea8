"""Tasks with a tenant: enqueueing, limits, workers, batches, hooks and the testing helpers."""

import asyncio
import gc
from contextlib import closing, contextmanager
from dataclasses import replace
from enum import Enum
from uuid import UUID

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from alkstore import AlkstoreError, Fail, InvalidName, InvalidOption, Limit, Queue, Snooze
from alkstore.tasks import App, current_job
from alkstore.tasks.tracing import OpenTelemetry
from alkstore.testing import adrain, drain, enqueued


class Plan(int, Enum):
    FREE = 1


def declare(app, **options):
    """Declare a task. The returned list gets the tenant and the argument of each run."""
    runs = []

    @app.task(name="deliver", queue="webhooks", **options)
    def deliver(event: int = 0):
        runs.append((current_job().tenant, event))

    return deliver, runs


def burst(app, queues=None):
    app.worker(queues, burst=True, scheduler=False).run()


@pytest.mark.parametrize(
    ("tenant", "text"),
    [
        ("acme", "acme"),
        ("o'Neil %_* é/tenant=x\n", "o'Neil %_* é/tenant=x\n"),
        ("x" * 239, "x" * 239),
        (0, "0"),
        (Plan.FREE, "1"),
        (UUID(int=7), "00000000-0000-0000-0000-000000000007"),
    ],
)
@pytest.mark.sampled
def test_a_tenant_reaches_the_task_as_text(engine_app, tenant, text):
    deliver, runs = declare(engine_app)
    task = deliver.using(tenant=tenant)
    assert (task.queue, task.tenant) == (f"webhooks/tenant={text}", text)
    task.enqueue(7)
    burst(engine_app)
    assert runs == [(text, 7)]


@pytest.mark.parametrize(
    ("tenant", "message"),
    [
        ("", "tenant must be 1 to 239 bytes"),
        ("x" * 240, "tenant must be 1 to 239 bytes"),
        ("a\0", "without NUL"),
        *((each, "a string, an integer or a UUID") for each in (True, 1.0, b"a", object())),
    ],
)
def test_an_invalid_tenant_is_refused(app, tenant, message):
    with pytest.raises(InvalidName, match=message):
        declare(app)[0].using(tenant=tenant)


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.sampled
def test_an_explicit_none_reads_only_jobs_without_a_tenant(installed_target, is_async):
    with closing(App(installed_target)) as app:
        app.history("default", keep_s=600)
        task = app.task(lambda: 7, name="seven", keep_result=True)
        plain, acme = task.using(tenant=None).using(priority=1), task.using(tenant="acme")
        ended = [each.enqueue() for each in (plain, acme)]
        drain(app)
        live = [each.after([each.prepare()]).enqueue() for each in (plain, acme)]
        plain.schedule("plain", "@every 1h")
        acme.schedule("acme", "@every 1h")

        async def check():
            async def read(subject, name, *args, **options):
                if is_async:
                    name = "await_job" if name == "wait" else f"a{name}"
                    return await getattr(subject, name)(*args, **options)
                return getattr(subject, name)(*args, **options)

            for subject, expected in [
                (plain, [True, False]),
                (task.using(priority=1), [True, True]),
                (acme.using(tenant=None), [False, True]),
                (plain.using(tenant="acme"), [False, True]),
            ]:
                for at, is_found in enumerate(expected):
                    found = [
                        (await read(subject, "get_status", ended[at])).result,
                        (await read(subject, "wait", ended[at], timeout_s=60)).result,
                        await read(subject, "get_history", ended[at]),
                        await read(subject, "get_job", live[at]),
                        (await read(subject, "get_progress", live[at])).total,
                        await read(subject, "get_schedule", ["plain", "acme"][at]),
                    ]
                    assert [*map(bool, found)] == [is_found] * 6
                assert (await read(subject, "get_counts")).ready == sum(expected)
                assert len(await read(subject, "get_schedules")) == sum(expected)
                assert len(enqueued(subject)) == 2 * sum(expected)
            unknown = replace(task.get_status(10**6), job_id=live[1])
            assert await read(plain, "wait", live[1], timeout_s=0) == unknown
            assert not await read(plain, "unschedule", "acme")

        asyncio.run(check())


def test_using_changes_the_queue_and_the_tenant_independently(app):
    deliver, _ = declare(app)
    acme = deliver.using(tenant="acme")
    assert acme.using(tenant=None, priority=1).queue == "webhooks/tenant=acme"
    assert acme.using(tenant="globex").queue == "webhooks/tenant=globex"
    assert acme.using(queue="slow").queue == "slow/tenant=acme"
    assert (deliver.queue, deliver.tenant) == ("webhooks", None)
    with pytest.raises(InvalidOption, match="cannot have tenants"):
        acme.using(queue="slow/tenant=globex")


def test_no_queue_is_kept_for_a_tenant(app):
    deliver, _ = declare(app)
    deliver.using(tenant="temporary").enqueue()
    gc.collect()
    names = [each.name for each in gc.get_objects() if type(each) is Queue]
    assert "webhooks/tenant=temporary" not in names


def test_options_and_keys_apply_within_a_tenant(engine_app):
    deliver, runs = declare(engine_app, max_attempts=7)
    acme, globex = deliver.using(tenant="acme"), deliver.using(tenant="globex")
    once = [task.using(unique_key="k").enqueue(1) for task in (acme, acme, globex)]
    assert [job_id is None for job_id in once] == [False, True, False]
    assert engine_app.store.queue(acme.queue).get_job(once[0]).max_attempts == 7
    assert [task.cancel(once[2]) for task in (acme, globex)] == [False, True]
    acme.using(priority=1).enqueue(2)
    for event in (3, 4):
        globex.using(unique_key="later", debounce_s=60).enqueue(event)
    burst(engine_app)
    assert runs == [("acme", 2), ("acme", 1)]
    assert enqueued(deliver) == [{"event": 4}]


def test_a_worker_stores_both_kinds_of_limit_and_runs_async_tasks(engine_app, caplog):
    app, runs = engine_app, []
    app.limit("webhooks", concurrency=5)
    app.limit("webhooks", per_tenant=True, concurrency=1)

    @app.task(queue="webhooks")
    async def deliver():
        runs.append((current_job().tenant, current_job().limited))

    for _ in range(3):
        asyncio.run(deliver.using(tenant="acme").aenqueue())
    app.worker(burst=True, concurrency=4).run()
    assert (runs, caplog.messages) == ([("acme", True)] * 3, [])
    queue = app.store.queue("webhooks")
    assert queue.get_limit() == Limit(5, None, None)
    assert queue.get_limit(per_tenant=True) == Limit(1, None, None)


def test_an_invalid_declaration_is_refused(app):
    with pytest.raises(InvalidOption, match="per_tenant must be True or False, not 3"):
        app.limit("webhooks", per_tenant=3)
    with pytest.raises(InvalidOption, match="cannot have tenants"):
        app.limit("webhooks/tenant=acme", per_tenant=True, rate=1)
    with pytest.raises(InvalidName, match="1 to 246 bytes"):
        app.limit("x" * 247, per_tenant=True, rate=1)
    app.limit("webhooks", per_tenant=True, rate=1)
    with pytest.raises(InvalidOption, match="for each tenant of queue 'webhooks'"):
        app.limit("webhooks", per_tenant=True, rate=2)


def test_a_worker_role_needs_the_limit_to_be_stored(roles):
    with closing(App(roles.create("worker"))) as app, closing(App(roles.pg_url)) as owner:
        _, runs = declare(app)
        app.limit("webhooks", per_tenant=True, rate=10)
        declare(owner)[0].using(tenant="acme").enqueue()
        for queues in (None, ["webhooks/tenant=acme"]):
            with pytest.raises(AlkstoreError, match="each tenant of queue 'webhooks'") as refused:
                burst(app, queues)
        roles.owner.execute(str(refused.value).partition("as an operator: ")[2])
        burst(app)
        assert runs == [("acme", 0)]


@pytest.mark.slow
@pytest.mark.parametrize("run", [burst, drain])
@pytest.mark.sampled
def test_tenants_are_parents_and_children(engine_app, run):
    deliver, runs = declare(engine_app)

    @engine_app.task
    def crawl():
        engine_app.continue_with([deliver.using(tenant="initech").prepare(2)])

    acme = deliver.using(tenant="acme")
    children = [crawl.using(tenant="globex").prepare(), deliver.prepare(1)]
    parent_id = acme.after(children).enqueue(3)
    assert acme.get_progress(parent_id).remaining == 2
    run(engine_app)
    assert (set(runs[:2]), runs[2:]) == ({("acme", 1), ("initech", 2)}, [("acme", 3)])


@pytest.mark.slow
@pytest.mark.parametrize("run", [burst, drain])
def test_history_and_on_dead_cover_tenants(engine_app, run):
    app, deaths = engine_app, []
    app.history(keep_s=60)
    app.on_dead(lambda dead: deaths.append((dead.queue, dead.tenant, dead.arguments)))

    @app.task(queue="webhooks")
    def deliver(event: int):
        raise Fail("gone")

    job_id = deliver.using(tenant="acme").enqueue(7)
    run(app)
    assert deaths == [("webhooks/tenant=acme", "acme", {"event": 7})]
    [attempt] = app.store.queue("webhooks").tenant("acme").get_history(job_id)
    assert attempt.outcome == "dead"


def test_a_worker_for_one_tenant_gives_it_no_settings_of_its_own(app):
    deliver, runs = declare(app)
    app.history(keep_s=60)
    app.on_dead(lambda dead: None)
    deliver.enqueue_batch(deliver.using(tenant=name).prepare() for name in ("acme", "globex"))
    burst(app, ["webhooks/tenant=acme"])
    assert runs == [("acme", 0)]
    assert app.store._execute(app.store._calls.queue_settings) == [
        ["webhooks", 60, "webhooks/tenant=__alkstore_notices"]
    ]


def test_middleware_gets_the_base_queue_and_the_tenant(app):
    deliver, _ = declare(app)
    acme, globex, seen = deliver.using(tenant="acme"), deliver.using(tenant="globex"), []

    @app.use
    @contextmanager
    def note(context):
        seen.append((context.queue, context.tenant))
        yield

    acme.enqueue()
    drain(app)
    globex.enqueue_batch([acme.prepare(), acme.using(priority=1).prepare()])
    acme.after([acme.prepare()]).enqueue()
    acme.enqueue_batch([deliver.prepare(), globex.prepare()])
    acme.after([globex.prepare()]).enqueue()
    assert seen == [("webhooks", "acme")] * 4 + [("webhooks", None)] * 2


def test_spans_have_the_base_queue_and_the_tenant(app):
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    app.use(OpenTelemetry(provider))
    declare(app)[0].using(tenant="acme").enqueue()
    drain(app)
    assert [
        (span.attributes["messaging.destination.name"], span.attributes["alkstore.tenant"])
        for span in exporter.get_finished_spans()
    ] == [("webhooks", "acme")] * 2


def test_enqueued_includes_tenants_unless_one_is_named(engine_app):
    deliver, _ = declare(engine_app)
    for event, tenant in enumerate(["acme", None, "acme/tenant=x"]):
        deliver.using(tenant=tenant).enqueue(event)
    acme = deliver.using(tenant="acme")
    acme.using(queue="webhooks2").enqueue(3)
    deliver.using(queue="webhooks2").enqueue(4)
    assert enqueued(deliver) == [{"event": 0}, {"event": 1}, {"event": 2}]
    assert (enqueued(acme), enqueued(acme, "webhooks2")) == ([{"event": 0}], [{"event": 3}])
    assert len(enqueued(engine_app.store, "webhooks")) == 3


def test_drain_lets_tenants_take_turns_and_ignores_their_limits(store):
    queue, runs = store.queue("webhooks"), []
    queue.set_limit(rate=1, per_s=3600)
    queue.set_limit(per_tenant=True, concurrency=1, rate=1, per_s=3600)
    queue.tenant("own").set_limit(rate=2, per_s=3600)
    for each in (queue.tenant("own"), queue.tenant("acme"), queue, queue.tenant("paused")):
        each.enqueue_batch(range(4))
    queue.tenant("paused").pause()
    assert drain(store, {"webhooks": lambda job: runs.append(job.tenant)}) == 12
    assert runs == [None, "acme", "own"] * 4
    assert queue.get_limit(per_tenant=True) == Limit(1, 1, 3600)
    limits = [each.get_limit() for each in (queue, queue.tenant("own"), queue.tenant("acme"))]
    assert limits == [Limit(None, 1, 3600), Limit(None, 2, 3600), None]


def test_adrain_fast_forwards_delayed_and_snoozed_tenants(engine_app):
    runs = []
    engine_app.store.queue("default").set_limit(per_tenant=True, concurrency=1)

    @engine_app.task
    async def deliver():
        runs.append(current_job().tenant)
        if len(runs) == 1:
            raise Snooze(600)

    deliver.using(tenant="acme").enqueue()
    deliver.using(tenant="globex", delay_s=300).enqueue()
    assert asyncio.run(adrain(engine_app)) == 1
    assert asyncio.run(adrain(engine_app, fast_forward=True)) == 2
    assert runs == ["acme", "globex", "acme"]
