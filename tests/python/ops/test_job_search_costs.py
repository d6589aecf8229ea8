"""The cost of a page of jobs does not depend on the number of jobs."""

from contextlib import nullcontext
from functools import partial

import pytest

from alkstore._ops.connections import connect_views
from alkstore._ops.jobs import job_order, job_samples, job_search
from alkstore._ops.jobs.completed_jobs import find_completed
from alkstore._ops.jobs.job_filter import JobFilter
from alkstore._ops.jobs.job_samples import count_jobs, suggest_names
from alkstore._ops.jobs.job_search import find_jobs
from alkstore.cli.commands import list_jobs
from alkstore.web.queue_pages import _read_live_jobs
from tests.python.helpers.job_mixes import PAGE, add_history, cost, deep_page, fill, filters, pages

pytestmark = pytest.mark.slow

BACKLOG = 20_000
# The most that a page may cost: 1.5 times the measured value, and less than a scan.
LIMITS = {"sqlite": 30_000, "postgres": 320}


@pytest.mark.parametrize(
    "mix",
    ["ready", "dead in another queue", "delayed", "delayed to one second", "waiting", "expired"],
)
def test_the_cost_of_a_page(store, engine, target, mix, monkeypatch):
    monkeypatch.setattr(job_order, "_MAX_TIED", 200)
    with connect_views(target, "alkstore") as views:
        fill(store, views, mix, BACKLOG)
        if views.is_postgres:  # a session's first read of pg_locks fills its catalog cache
            [_] = views.rows("SELECT alkstore._running_handlers()", ())
        costs = {
            (filter.queue, filter.condition, number): cost(views, read)
            for filter in filters(mix)
            for number, read in enumerate(pages(views, filter))
        }
        costs["deep"] = cost(views, deep_page(views, mix, BACKLOG // 2))
        search = partial(find_jobs, views, limit=PAGE)
        # With a time limit of zero, a search takes one step.
        monkeypatch.setattr(job_search, "_STEP_TIMEOUT_S", None)
        text = JobFilter(task="t", key="k", payload="p", error="e")
        costs["step"] = cost(views, lambda: search(text, time_limit_s=0))
        costs["ID"] = cost(views, lambda: search(JobFilter(job_id=9), time_limit_s=None))
    assert {page: cost for page, cost in costs.items() if cost > LIMITS[engine]} == {}


@pytest.mark.parametrize(("name", "mix"), [("jobs", "ready"), ("dead", "dead")])
def test_a_plain_list_does_not_read_the_whole_queue(
    command, store, engine, target, name, mix, monkeypatch
):
    with connect_views(target, "alkstore") as views:
        fill(store, views, mix, BACKLOG)
        monkeypatch.setattr(job_search, "_STEP_TIMEOUT_S", None)
        monkeypatch.setattr(list_jobs, "open_views", lambda options: nullcontext(views))
        outputs = []
        spent = cost(views, lambda: outputs.append(command(name, "q", "--json")[1]))
    assert len(outputs[0].splitlines()) == 20
    assert 0 < spent <= LIMITS[engine]


def test_the_jobs_on_a_queue_page_do_not_cost_a_read_of_the_whole_queue(store, engine, target):
    with connect_views(target, "alkstore") as views:
        fill(store, views, "ready", BACKLOG)
        assert len(_read_live_jobs(views, "q").jobs) == 2 * PAGE
        assert 0 < cost(views, lambda: _read_live_jobs(views, "q")) <= 2 * LIMITS[engine]


def test_the_cost_of_history_counts_and_suggestions(store, engine, target, monkeypatch):
    monkeypatch.setattr(job_samples, "_TIMEOUT_S", None)  # a timeout would replace the step counter

    def costs():
        reads = {}
        for queue in ("q", None):
            page = partial(find_completed, views, JobFilter(queue), limit=PAGE, time_limit_s=None)
            reads["first page", queue] = partial(page, after=None)
            reads["deep page", queue] = partial(page, after=page(after=None, limit=600).next)
            reads["counts", queue] = partial(count_jobs, views, queue)
            reads["names", queue] = partial(suggest_names, views, queue, True)
        by_id = partial(find_completed, views, JobFilter("q", job_id=1), limit=PAGE)
        reads["ID", "q"] = partial(by_id, after=None, time_limit_s=None)
        return {name: cost(views, read) for name, read in reads.items()}

    with connect_views(target, "alkstore") as views:
        fill(store, views, "delayed", 1100)
        add_history(store, views, 1, 3300)
        few = costs()
        fill(store, views, "delayed", BACKLOG)
        add_history(store, views, 3301, 2 * BACKLOG)
        many = costs()
        with store.transaction() as tx:
            tx.connection.execute("ANALYZE")
        analyzed = costs()
    for spent in (many, analyzed):
        assert {name: (few[name], n) for name, n in spent.items() if n > 1.6 * few[name] + 10} == {}


def test_the_live_jobs_of_a_tenant_cost_no_read_of_other_tenants(store, engine, target):
    table = "alkstore._job" if engine == "postgres" else "__alkstore_job_2"
    with connect_views(target, "alkstore") as views:
        fill(store, views, "ready", BACKLOG)
        with store.transaction() as tx:
            tx.connection.execute(f"UPDATE {table} SET queue = 'q/tenant=' || (id / 2)")
        filter = JobFilter(condition="live", tenant="500")
        read = partial(find_jobs, views, filter, limit=PAGE, time_limit_s=None)
        assert [job["job_id"] for job in read().jobs] == [1000, 1001]
        assert 0 < cost(views, read) <= LIMITS[engine]
