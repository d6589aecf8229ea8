"""Parents and children in job lists, counts, bulk actions, the dashboard and the CLI."""

from contextlib import ExitStack

import pytest

import alkstore
from alkstore import web
from alkstore._ops.connections import connect_views
from alkstore._ops.jobs import bulk, job_samples, job_search
from alkstore._ops.jobs.job_filter import JobFilter
from alkstore._ops.jobs.job_samples import Count, count_jobs, suggest_names
from alkstore._ops.jobs.job_search import find_jobs, find_pages
from alkstore.cli.output import Progress
from alkstore.web import actions, job_page
from tests.python.helpers.batches import (
    add_children,
    batch,
    raise_after,
    record_results,
    set_batch_size,
)
from tests.python.helpers.commands import feed, objects
from tests.python.helpers.dashboard import (
    act,
    confirm,
    confirmations,
    dashboard,
    get,
    post,
    reference,
)
from tests.python.helpers.html import Page, client
from tests.python.helpers.job_mixes import cost


@pytest.fixture
def views(store, target, clock):
    with connect_views(target, "alkstore") as views:
        yield views


def listed(views, *arguments, **criteria):
    found = find_pages(views, JobFilter(*arguments, **criteria), page_size=1)
    return [job["job_id"] for page in found for job in page.jobs]


def counted(views, queue):
    return {name: count.jobs for name, count in count_jobs(views, queue).items() if count.jobs}


def test_waiting_parents_are_listed_searched_and_counted(store, views):
    batch(store, 2, payload={"task": "finish"})
    batch(store, 1, "other")
    for _ in range(2):
        store.queue("reports").enqueue("keyed", serial_key="k")
    store.queue("reports").enqueue("dead", priority=1)
    dead, _ = store.queue("reports").claim_batch("w", 3)
    dead.fail("no")
    assert listed(views) == [2, 3, 5, 6, 7, 1, 4, 8]
    assert listed(views, "reports", "live") == [6, 7, 1]
    assert listed(views, None, "waiting") == [7, 1, 4]
    assert listed(views, "other") == [4]
    assert listed(views, task="finish") == listed(views, payload="finish") == [1]
    assert counted(views, None) == {"ready": 3, "processing": 1, "waiting": 3, "dead": 1}
    assert counted(views, "other") == {"waiting": 1}
    assert suggest_names(views, "reports", True) == ({"other", "parts", "reports"}, {"finish"})


def test_the_waiting_count_is_a_lower_bound_for_many_parents(store, views, monkeypatch):
    monkeypatch.setattr(job_samples, "MAX_COUNT", 2)
    for queue in ("reports", "other", "other", "reports"):
        batch(store, 1, queue)
    assert count_jobs(views, "reports")["waiting"] == Count(1, False)
    assert listed(views, "reports", "waiting") == [1, 7]


def test_a_parent_is_listed_once_after_its_newest_child_has_ended(store, views):
    _, (first, last) = batch(store, 2)
    store.queue("parts").cancel(last)
    assert [listed(views, "reports", c) for c in (None, "waiting", "ready")] == [[1], [1], []]
    assert counted(views, "reports") == {"waiting": 1}
    store.queue("parts").cancel(first)
    assert [listed(views, "reports", c) for c in (None, "waiting", "ready")] == [[1], [], [1]]
    assert counted(views, "reports") == {"ready": 1}


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_postponed_parent_is_listed_by_its_condition(store, views):
    _, (_, last) = batch(store, 2)
    store.queue("parts").cancel(last)
    child = store.queue("parts").claim_one("w")
    conditions = (None, "waiting", "ready", "delayed")
    with store.transaction() as tx:
        child.ack(tx=tx)
        assert store.queue("reports").claim_one("w") is None
        assert [listed(views, "reports", c) for c in conditions] == [[1], [1], [], []]
        assert counted(views, "reports") == {"waiting": 1}
    assert [listed(views, "reports", c) for c in conditions] == [[1], [], [1], []]
    assert counted(views, "reports") == {"ready": 1}


@pytest.mark.slow
def test_listing_parents_costs_the_same_with_many_children(store, views, monkeypatch):
    monkeypatch.setattr(job_samples, "_TIMEOUT_S", None)  # a timeout would replace the step counter
    monkeypatch.setattr(job_search, "_STEP_TIMEOUT_S", None)

    def read():
        page = find_jobs(views, JobFilter(None, "waiting"), limit=9, time_limit_s=None)
        assert [job["job_id"] for job in page.jobs] == [1, 3]
        assert counted(views, "reports") == {"waiting": 2}

    batch(store, 1)
    batch(store, 1)
    few = cost(views, read)
    add_children(store, "reports", 1, 10_000)
    many = cost(views, read)
    with store.transaction() as tx:
        tx.connection.execute("ANALYZE")
    read()  # SQLite loads the schema again
    assert max(many, cost(views, read)) <= 2 * few + 10


@pytest.mark.parametrize("action", ["batch", "all"])
def test_no_parent_can_start_while_its_batch_is_cancelled(store, views, action, monkeypatch):
    set_batch_size(monkeypatch, 2)
    root, (nested,) = batch(store, 1, child_queue="reports")
    add_children(store, "reports", nested, 5)
    if action == "batch":
        commits = bulk.cancel_batch(store, "reports", root)
    else:
        job_ids = bulk.preview(views, "cancel", JobFilter(), time_limit_s=None).job_ids
        commits = bulk.apply_to_found(store, views, "cancel", JobFilter(), job_ids, views.now())
    counts = []
    for count in commits:
        counts.append(count)
        assert store.queue("reports").claim_one("w") is None
    assert (sum(counts), max(counts), listed(views)) == (7, 2, [])


CANCEL = ("cancel", "reports", "1", "--batch", "--yes")
CANCEL_FORM = f"cancel-batch?job={reference('reports', 1)}"


@pytest.mark.slow
@pytest.mark.parametrize("error", [KeyboardInterrupt(), alkstore.Unavailable("gone")])
@pytest.mark.sampled
def test_an_interrupted_cancel_can_be_repeated(command, store, views, monkeypatch, error):
    set_batch_size(monkeypatch, 2)
    batch(store, 5, "reports/tenant=a")
    with monkeypatch.context() as patch:
        record_results(patch, "cancel_batch", raise_after(1, error))
        status, output, message = command(*CANCEL)
    assert (bool(status), output) == (True, "")
    assert "at least 2; run the command again" in message
    assert objects(command("get", "1", "--json")[1])[0]["batch_state"] == "cancelling"
    assert command(*CANCEL) == (0, "cancelled job 1 in queue reports; children cancelled: 3\n", "")
    assert listed(views) == []


@pytest.mark.slow
def test_a_lost_reply_to_the_first_step_asks_to_repeat_the_cancel(
    command, store, target, views, monkeypatch
):
    set_batch_size(monkeypatch, 2)
    batch(store, 5)
    app, steps = client(web.app(target, behind_login=True, write=True)), bulk.cancel_batch

    def lose_reply(*arguments):
        next(steps(*arguments))
        raise alkstore.Unavailable("gone")
        yield

    with monkeypatch.context() as patch:
        patch.setattr(bulk, "cancel_batch", lose_reply)
        status, output, message = command(*CANCEL)
        response = post(app, CANCEL_FORM)
    assert (bool(status), output, response.status_code) == (True, "", 503)
    assert "run the command again" in message
    assert "gone. Repeat it to continue." in response.text
    page = Page(app.get("/job?id=1").text)
    assert ("The batch is being cancelled" in page.text, len(confirmations(page))) == (True, 1)
    act(app, "job?id=1", "cancel-batch")
    assert listed(views) == []


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_cancel_does_not_succeed_while_a_child_is_locked(
    command, store, target, views, monkeypatch, roles
):
    monkeypatch.setattr(actions, "_CANCEL_WAIT_S", 0)
    monkeypatch.setattr("alkstore.cli.output._REPORT_WAIT_S", 0)
    batch(store, 2)
    app = client(web.app(roles.create("operator"), behind_login=True, write=True))
    child = store.queue("parts").claim_one("w")
    with ExitStack() as stack:
        child.heartbeat(9000, tx=stack.enter_context(store.transaction()))
        response = post(app, CANCEL_FORM)
        assert response.status_code == 503
        assert "has locked some of its jobs. Repeat it" in response.text
        # The transaction ends when the command reports that it is waiting.
        monkeypatch.setattr(Progress, "report", lambda *_: stack.close())
        assert command(*CANCEL)[1] == "cancelled job 1 in queue reports; children cancelled: 1\n"
    assert listed(views) == []


def fail_all(store, *queues):
    for queue in queues:
        while job := store.queue(queue).claim_one("w"):
            job.fail("no")


@pytest.mark.slow
def test_the_live_children_of_a_dead_parent_can_be_cancelled(command, store, target, views):
    batch(store, 2)
    fail_all(store, "parts", "reports")
    store.queue("parts").revive([2])
    assert confirmations(get(dashboard(target), "job?id=1"), "cancel-batch")
    assert command(*CANCEL)[1] == "job 1 in queue reports stays dead; children cancelled: 1\n"
    assert (command(*CANCEL)[0], sorted(listed(views))) == (3, [1, 3])


@pytest.mark.parametrize("way", ["command", "error group", "selection"])
def test_a_bulk_revive_commits_children_before_their_parents(
    command, store, target, monkeypatch, way
):
    batch(store, 2, "q", "q", always=True)
    add_children(store, "q", 2, 2, "q", always=True)
    fail_all(store, "q")
    set_batch_size(monkeypatch, 1)
    results = record_results(monkeypatch, "for_each_job")
    app = client(web.app(target, behind_login=True, write=True))
    if way == "command":
        command("revive", "q", "--all")
    elif way == "error group":
        act(app, "alike?queue=q&group=no", "revive")
    else:
        post(app, "revive", job=[reference("q", n) for n in range(1, 6)])
    assert results == [[3], [4], [5], [2], [1]]
    assert [job.id for job in store.queue("q").claim_batch("w", 9)] == [3, 4, 5]


@pytest.mark.slow
@pytest.mark.parametrize("end", ["ack", "cancel", "retry and cancel"])
@pytest.mark.sampled
def test_a_finished_batch_is_shown_from_the_history(command, store, target, end):
    command("history", "reports", "--keep", "1d")
    reports = store.queue("reports/tenant=a")
    batch(store, 3, reports.name, always=True)
    store.queue("parts").claim_one("w").ack()
    fail_all(store, "parts")
    if end == "ack":
        reports.claim_one("w").ack()
    elif end == "retry and cancel":
        reports.claim_one("w").retry("later")
    command(*CANCEL)
    state = "done" if end == "ack" else "cancelled"
    [job] = objects(command("get", "reports", "1", "--json")[1])
    assert (job["queue"], job["state"], job["batch_state"]) == (reports.name, state, state)
    assert job.keys() == objects(command("get", "3", "--json")[1])[0].keys()
    assert "3 total, 0 remaining, 1 succeeded, 2 dead, 0 cancelled" in command("get", "1")[1]
    app = client(web.app(target, behind_login=True, write=True))
    page = Page(app.get("/job?id=1").text)
    shown = "succeeded" if state == "done" else state
    assert f"batch state: {shown} Total 3 Remaining 0 Succeeded 1 Dead 2 Cancelled 0" in page.text
    assert ("Dead children" in page.text, "Deleted" in page.text, page.forms) == (False, False, [])
    assert command("get", "reports", "1", "--tenant", "b")[0] == 3
    assert app.get("/job?queue=parts&id=1").status_code == 404


@pytest.fixture
def mixed(store, clock):
    """Job 1 has the children 2 (acked), 3 (dead), 4 (cancelled), and 5 to 7, of which 5 has one."""
    batch(store, 6)
    acked, dead = store.queue("parts").claim_batch("w", 2)
    acked.ack()
    dead.fail("no")
    store.queue("parts").cancel(4)
    add_children(store, "parts", 5, 1)


@pytest.mark.slow
@pytest.mark.usefixtures("mixed")
def test_the_pages_of_a_batch_link_to_each_other(engine, target, request, monkeypatch):
    monkeypatch.setattr(job_page, "_MAX_CHILDREN", 2)
    if engine == "postgres":
        target = request.getfixturevalue("roles").create("viewer")
    app = client(web.app(target, behind_login=True))
    page = Page(app.get("/job?id=1").text)
    assert "batch state: waiting Total 6 Remaining 3 Succeeded 1 Dead 1 Cancelled 1" in page.text
    assert "Waiting for its children" in page.text
    assert "Deleted: job 4 Remaining children the first 2 of 3" in page.text
    links = [link for link in page.links if link.startswith("job?queue=")]
    assert (links, page.forms) == ([f"job?queue=parts&id={n}" for n in (3, 5, 6)], [])
    for child_id in (3, 5):
        assert "job?id=1" in Page(app.get(f"/job?id={child_id}").text).links
    assert [row[0] for row in Page(app.get("/jobs?condition=waiting").text).rows[1:]] == ["1", "5"]


@pytest.mark.slow
@pytest.mark.usefixtures("mixed")
def test_the_dashboard_cancels_a_batch(target, views):
    app = client(web.app(target, behind_login=True, write=True))
    page = get(app, "job?id=1")
    assert "and still run: 3." in get(app, *confirmations(page, "cancel")).text
    question = get(app, *confirmations(page, "cancel-batch"))
    assert "deletes 5 jobs. The job and its remaining children (3) are deleted" in question.text
    assert confirm(app, question).said == "Cancelled 5 jobs in the batch of job 1."
    assert listed(views) == [3]


@pytest.mark.usefixtures("mixed")
def test_get_shows_the_parent_and_the_progress(command):
    found = [objects(command("get", job_id, "--json")[1])[0] for job_id in ("1", "8")]
    assert [(job["parent_id"], job["children"]) for job in found] == [
        (None, {"total": 6, "remaining": 3, "succeeded": 1, "dead": 1, "cancelled": 1}),
        (5, None),
    ]
    assert (
        "\nparent_id             1\nbatch_state           waiting\n"
        "children              1 total, 1 remaining, 0 succeeded, 0 dead, 0 cancelled\n"
        in command("get", "5")[1]
    )


@pytest.mark.usefixtures("mixed")
def test_cancel_deletes_a_batch_after_a_question(command, views, monkeypatch):
    feed(monkeypatch, b"n\ny\n")
    assert command("cancel", "reports", "1", "--batch")[0] == 1
    assert command("cancel", "parts", "1", "--batch", "--yes")[0] == 3
    assert command("cancel", "reports", "--all", "--batch", "--yes")[0] == 2
    assert command("cancel", "reports", "1", "--batch") == (
        0,
        "cancelled job 1 in queue reports; children cancelled: 4\n",
        "Permanently delete job 1 and its 4 remaining children, including any nested batches? "
        "[y/N] ",
    )
    assert listed(views) == [3]


def test_cancel_with_batch_accepts_a_job_without_children(command, store):
    store.queue("q").enqueue(1)
    output = command("cancel", "q", "1", "--batch", "--yes", "--json")[1]
    assert objects(output) == [{"queue": "q", "job_id": 1, "cancelled": 1}]


def test_reschedule_to_a_future_time_skips_waiting_parents(command, store, views):
    batch(store, 1)
    other = store.queue("reports").enqueue(1)
    status, output, error = command("reschedule", "reports", "--all", "--delay-s", "60", "--yes")
    assert (status, output) == (0, "jobs rescheduled: 1\n")
    assert error.startswith("alkstore: jobs skipped: 1;")
    assert listed(views, "reports", "delayed") == [other]
