"""The examples of docs/guides/workflows.md do what the page says."""

import json
from collections.abc import Iterator
from dataclasses import asdict
from runpy import run_path
from types import ModuleType

import pytest
from fastapi.encoders import jsonable_encoder
from pydantic import TypeAdapter

from alkstore import Status, Store
from alkstore.testing import drain, enqueued
from tests.python.documents.guides import for_engine, loaded, read, run_sql
from tests.python.helpers.manual import ROOT, blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/workflows", "python", "sql")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        yield page


def test_each_parent_runs_after_its_children(page: ModuleType, store: Store) -> None:
    assert drain(page.app, queues=["default"]) == 1  # import_file
    assert [payload["args"][0] for payload in enqueued(store, "rows")] == list(range(203))
    page.app.worker(queues=["rows"], burst=True).run()
    assert page.finish.get_status(page.job_id).batch.remaining == 0
    assert drain(page.app) == 4
    first, last = page.status, page.finish.get_status(page.job_id)
    assert (first.state, first.batch.succeeded, first.batch.total) == ("waiting", 0, 200)
    assert (last.state, last.batch.succeeded, last.batch.total) == ("succeeded", 200, 200)


@pytest.mark.parametrize("has_live_child", [True, False])
def test_a_batch_that_is_cancelled_for_good_leaves_nothing_to_revive(target, store, has_live_child):
    with loaded(PAGE + " grant_operator", target) as page:
        finish, row = (task.using(tenant="acme") for task in (page.finish, page.import_row))
        unrelated = row.enqueue(0)
        nested = finish.after([row.prepare(1)]).prepare(1)
        job_id = finish.after([nested, row.prepare(2), row.using(priority=-1).prepare(3)]).enqueue(
            2
        )
        parents, rows = store.queue(finish.queue), store.queue(row.queue)
        for job in rows.claim_batch("w", 3 if has_live_child else 4):
            job.fail("no")
        while job := parents.claim_one("w"):
            job.fail("a child is dead")
        example = run_path(str(ROOT / "examples/cancel_for_good.py"))
        example["cancel_for_good"](page.app.store, finish.queue, job_id)
    assert [job.id for job in parents.dead_jobs() + rows.dead_jobs()] == [unrelated]
    assert (parents.get_job(job_id), rows.claim_one("w")) == (None, None)


def test_a_split_batch_adds_each_row_once(page: ModuleType, store: Store) -> None:
    drain(page.app)
    job_id = page.import_in_parts(7, 25, size=10)
    assert drain(page.app, queues=["default"]) == 3  # the parts, but not yet their parent
    assert [payload["args"][0] for payload in enqueued(store, "rows")] == [*range(25)]
    drain(page.app)
    status = page.finish.get_status(job_id)
    assert (status.state, status.batch.succeeded) == ("succeeded", 28)


def test_the_counts_survive_json(page: ModuleType) -> None:
    counts = {"remaining": 200, "dead": 0, "cancelled": 0, "total": 200, "succeeded": 0}
    for text in (
        json.dumps(asdict(page.status), default=str),
        json.dumps(jsonable_encoder(page.status)),
        TypeAdapter(Status[None]).dump_json(page.status),
    ):
        assert json.loads(text)["batch"] == {**counts, "state": "waiting"}


def test_the_caller_of_a_pipeline_sees_that_step_two_died(page: ModuleType, store: Store) -> None:
    good, bad = page.process("talk.mov"), page.process("talk.txt")
    page.app.worker(queues=["videos", "encoding"], burst=True).run()
    status = page.pipeline.wait(good, timeout_s=60)
    assert (status.state, status.batch.succeeded) == ("succeeded", 3)
    status = page.pipeline.wait(bad, timeout_s=60)
    [step] = store.queue("videos").get_children(bad)
    assert (status.state, status.batch.total) == ("dead", 2)
    assert status.error == f"job {step.job_id} is dead: cannot convert talk.txt"


def test_sql_continues_a_batch(store: Store, engine: str, target: str) -> None:
    reports = store.queue("reports")
    assert reports.enqueue({"import": 8}) == 1
    reports.add_children(1, "parts", store.queue("parts").enqueue_batch([3, 4]))
    proceed = for_engine(engine, blocks(PAGE, "sql")[-1])
    assert store.queue("parts").claim_one("a test").id == 2
    assert run_sql("grant_producer grant_worker", target, proceed)[0] == "reports|1|waiting"
    assert [child.job_id for child in reports.get_children(1)] == [3, 4]
    assert reports.claim_one("a test") is None
    assert drain(store, {"parts": lambda job: None}) == 2
    assert reports.claim_one("a test").payload == {"import": 8}
