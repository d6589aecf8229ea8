"""The tasks and the hook of app_tasks and app_versions, declared with Django's API."""

from typing import Any

from django.tasks import task

from alkstore.django import store
from alkstore.django.tasks import acontinue_with, continue_with, on_dead, task_options
from tests.torture.app_tasks import (
    DECLARED_SCHEDULE,
    ONCE,
    TASK_OPTIONS,
    TICK,
    Api,
    is_new_version,
    report,
    run_async,
    run_sync,
)


class DjangoApi(Api):
    def task(self, name: str, tx: Any = None, **options: Any) -> Any:
        """Ignore `tx`, because the task must find Django's transaction by itself."""
        declared = {"sync": sync_task, "async": async_task, TICK: tick}.get(name) or globals()[name]
        return declared.using(queue_name=options.pop("queue"), **options)

    def job_id(self, enqueued: Any) -> int | None:
        return int(enqueued.id) if enqueued.id else None

    continue_with = staticmethod(continue_with)
    acontinue_with = staticmethod(acontinue_with)
    erase_tenant = store.erase_tenant


@task_options(name="sync", **TASK_OPTIONS)
@task(queue_name="open")
def sync_task(token: str) -> int | None:
    return run_sync(DjangoApi(), token)


@task_options(name="async", **TASK_OPTIONS)
@task(queue_name="paced")
async def async_task(token: str) -> int | None:
    return await run_async(DjangoApi(), token)


@task_options(name=ONCE, at_most_once=True, **TASK_OPTIONS)
@task(queue_name="open")
def once(token: str) -> int | None:
    return run_sync(DjangoApi(), token)


@task_options(name=TICK, schedule="@every 1s", overlap=False, **TASK_OPTIONS)
@task(queue_name="slots")
def tick(name: str = DECLARED_SCHEDULE, version: str | None = None) -> None:
    run_sync(DjangoApi(), TICK)


if is_new_version():

    @task_options(name="added", **TASK_OPTIONS)
    @task(queue_name="open")
    def added(token: str) -> int | None:
        return run_sync(DjangoApi(), token)

    @task_options(name="changed", **TASK_OPTIONS)
    @task(queue_name="open")
    def changed(token: str, extra: bool) -> int | None:
        return run_sync(DjangoApi(), token)

else:

    @task_options(name="changed", **TASK_OPTIONS)
    @task(queue_name="open")
    def before_the_change(token: str) -> None:
        raise AssertionError("the old version accepted the new arguments")


on_dead(report)
