"""find_jobs: the order of jobs, pages, filters and time limits."""

import itertools
import json
from unittest.mock import Mock

import psycopg
import pytest

import alkstore
from alkstore import InvalidOption, RawJson
from alkstore._ops.connections import connect_views
from alkstore._ops.jobs import job_order, job_search
from alkstore._ops.jobs.job_filter import CONDITIONS, JobFilter
from alkstore._ops.jobs.job_samples import count_jobs
from alkstore._ops.jobs.job_search import find_jobs
from alkstore._ops.text.json_text import TASK_CHARS
from alkstore._ops.views import PREVIEW_CHARS


@pytest.fixture
def views(store, target):
    with connect_views(target, "alkstore") as views:
        yield views


def read_pages(views, limit=100, time_limit_s=None, after=None, **criteria):
    while True:
        filter = JobFilter(**criteria)
        page = find_jobs(views, filter, after=after, limit=limit, time_limit_s=time_limit_s)
        yield page
        assert page.next is None or page.next != after
        if (after := page.next) is None:
            return


def ids(views, *args, **criteria):
    return [job["job_id"] for page in read_pages(views, *args, **criteria) for job in page.jobs]


def add_every_condition(store, name, clock):
    """Add jobs in all conditions. Returns (condition, ID) pairs in the order of a list."""
    queue = store.queue(name, visibility_timeout_s=500)
    dead = queue.enqueue_batch(range(3))
    for job in reversed(queue.claim_batch("w", 3)):
        job.fail("boom")
        clock.advance(1)
    running = [queue.enqueue(0, serial_key=key) for key in "ba"]
    waiting = [queue.enqueue(0, serial_key=key) for key in "bab"]
    lapsed = store.queue(name, visibility_timeout_s=1).enqueue(0)
    assert len(queue.claim_batch("w", 9)) == 3
    clock.advance(1)
    overdue = queue.enqueue(0, delay_s=1, priority=1)
    low, urgent = queue.enqueue(0, priority=-1), queue.enqueue(0, priority=2)
    ready = queue.enqueue_batch(range(3))
    late = queue.enqueue_batch(range(4), delay_s=900)
    soon = queue.enqueue(0, delay_s=200)
    expired = queue.enqueue_batch(range(3), expires_s=1)
    clock.advance(2)
    groups = [
        ("ready", [urgent, overdue]),
        ("lapsed", [lapsed]),
        ("ready", [*ready, low]),
        ("delayed", [soon]),
        ("processing", running),
        ("delayed", late),
        ("waiting", [waiting[1], waiting[0], waiting[2]]),
        ("expired", expired),
        ("dead", dead),
    ]
    return [(condition, job_id) for condition, job_ids in groups for job_id in job_ids]


def selected(jobs, condition):
    if condition == "live":
        return [job_id for name, job_id in jobs if name != "dead"]
    return [job_id for name, job_id in jobs if condition in (None, name)]


@pytest.mark.slow
def test_every_condition_is_listed_in_order_whatever_the_page_size(store, clock, views):
    second = add_every_condition(store, "q'2", clock)
    first = add_every_condition(store, "q'1", clock)
    for condition, limit in itertools.product([*CONDITIONS, None], [2, 100]):
        assert ids(views, limit, queue="q'1", condition=condition) == selected(first, condition)
        live, dead = selected(first + second, "live"), selected(first + second, "dead")
        expected = selected(first + second, condition) if condition else live + dead
        assert ids(views, limit, condition=condition) == expected
    assert ids(views, queue="q") == []
    [page] = read_pages(views, 3, queue="q'1", condition="dead")  # no empty page follows a full one
    assert not page.stopped_early


@pytest.mark.slow
def test_many_overdue_jobs_and_crowded_seconds_are_listed_once(store, clock, views, monkeypatch):
    monkeypatch.setattr(job_order, "_MAX_MERGED", 1)
    monkeypatch.setattr(job_order, "_MAX_TIED", 2)
    jobs = add_every_condition(store, "q", clock)
    jobs += [("ready", job_id) for job_id in store.queue("r").enqueue_batch(range(4), delay_s=1)]
    clock.advance(1)
    for condition, limit in itertools.product([None, "ready", "delayed", "expired"], [1, 3]):
        assert sorted(ids(views, limit, condition=condition)) == sorted(selected(jobs, condition))


def test_pages_do_not_shift_when_other_jobs_change_or_time_passes(store, clock, views):
    queue = store.queue("q")
    ready = queue.enqueue_batch(range(4))
    expiring = queue.enqueue(0, expires_s=5)
    delayed = queue.enqueue_batch(range(2), delay_s=5, priority=1)
    page = next(read_pages(views, 2))
    queue.cancel(ready[0])
    queue.cancel(ready[1])
    queue.enqueue(0, priority=9)
    clock.advance(10)
    assert ids(views, 2, after=page.next) == [*ready[2:], expiring, *delayed]


def test_a_search_that_stops_early_continues_from_its_cursor(store, views):
    job_ids = store.queue("q").enqueue_batch(["needle" if n % 9 == 8 else n for n in range(30)])
    pages = [*read_pages(views, 4, 0, payload="needle")]
    assert [job["job_id"] for page in pages for job in page.jobs] == job_ids[8::9]
    assert [page.stopped_early for page in pages] == [True] * (len(pages) - 1) + [False]
    assert len(pages) > 1


def test_a_slow_step_is_interrupted_and_repeated_with_fewer_jobs(sqlite_path, monkeypatch):
    monkeypatch.setattr(job_search, "_STEP_TIMEOUT_S", 0)
    with alkstore.open(sqlite_path) as store, connect_views(sqlite_path, "alkstore") as views:
        job_ids = store.queue("q").enqueue_batch([*range(59), "needle"])
        assert next(read_pages(views, 100, 0, payload="needle")).jobs == []
        assert ids(views, 100, 600, payload="needle") == job_ids[-1:]


@pytest.mark.slow
@pytest.mark.parametrize(("statement_timeout_ms", "time_limit_s"), [(500, None), (0, 0)])
def test_a_step_that_times_out_is_made_smaller(pg_url, statement_timeout_ms, time_limit_s):
    with alkstore.open(pg_url) as store, connect_views(pg_url, "alkstore") as views:
        job_ids = store.queue("q").enqueue_batch(range(60))
        with psycopg.connect(pg_url) as owner:  # reading all of the jobs takes at least 600 ms
            owner.execute("""
                CREATE OR REPLACE VIEW alkstore._jobs_by_claim AS
                SELECT queue, id AS job_id, -priority AS rank, run_at, expires_at, false AS claimed
                FROM alkstore._job WHERE ready AND pg_sleep(0.01) IS NOT NULL""")
        views.connection.execute(f"SET statement_timeout = {statement_timeout_ms}")
        views.connection.commit()
        page = next(read_pages(views, 100, time_limit_s, queue="q", condition="ready"))
        assert page.jobs
        assert page.stopped_early == (time_limit_s == 0)
        assert [job["job_id"] for job in page.jobs] == job_ids[: len(page.jobs)]
        assert (len(page.jobs) < 60) == page.stopped_early
        assert views.connection.info.transaction_status == psycopg.pq.TransactionStatus.IDLE


@pytest.mark.slow
def test_search_text_is_literal_and_case_sensitive(store, views):
    texts = ["100%", "a_b", "it's", 'a "b"', "c:\\new", "c:\new", "\\u00e9", "é", "É", "😀", "a/b"]
    texts += ["nul\0", "\ud800", "%s ?", "alkstore.jobs", ".*[(", "x" * 5000 + "ü<", "ж" * 1000]
    queue = store.queue("q")
    by_text = dict(zip(texts, queue.enqueue_batch(texts), strict=True))
    queue.enqueue_batch(["1000", "axb", "nul", "A_B"])
    for text, job_id in by_text.items():
        # An escape is also found as it is written in the stored JSON.
        also = {"\\u00e9": [by_text["é"]], "c:\\new": [by_text["c:\new"]]}.get(text, [])
        assert ids(views, payload=text[-1000:]) == [job_id, *also], text
    spellings = ['{"to": "Zoë/"}', '{"to": "Zo\\u00EB\\/"}', '{"to": "\\u005ao\\u00eb/"}']
    spelled = [queue.enqueue(RawJson(text)) for text in spellings]
    assert ids(views, payload='"to": "Zoë/"') == spelled


@pytest.mark.slow
def test_errors_keys_and_ids(store, views):
    queue = store.queue("q")
    failed, retried = queue.enqueue(1, unique_key="k'%"), queue.enqueue(2, serial_key="k'%")
    other = queue.enqueue(3, unique_key="k'%x")
    first, second = queue.claim_batch("w", 2)
    first.fail("Boom\nat 5% of c:\\é")
    second.retry(error="Boom", delay_s=100)
    assert ids(views, key="k'%") == ids(views, error="Boom") == [retried, failed]
    assert ids(views, error="5% of c:\\é") == ids(views, error="Boom", payload="1") == [failed]
    for name, text in itertools.product(
        ["queue", "task", "key", "error"], ["boom", "\0", "\ud800"]
    ):
        assert ids(views, **{name: text}) == []
    assert ids(views, job_id=other) == ids(views, job_id=other, queue="q", payload="3") == [other]
    for criteria in ({"queue": "r"}, {"condition": "dead"}, {"payload": "4"}, {"task": "t"}):
        assert ids(views, job_id=other, **criteria) == []


def test_a_space_in_an_error_matches_any_white_space(store, views):
    queue = store.queue("q")
    job_ids = queue.enqueue_batch(range(5))
    errors = ("a. b", "a.\r\n\t b", "a.\u00a0b", "a.b", "ax\nb a.")
    for job, error in zip(queue.claim_batch("w", 5), errors, strict=True):
        job.retry(error=error, delay_s=100)
    for text in ("a. b", "a.  b", "a.\nb", ". "):
        assert ids(views, error=text) == job_ids[:3], text
    for text in ("A. b", "a \0", "a \udc80", "a. é " * 200):
        assert ids(views, error=text) == [], text
    assert ids(views, message="a. é " * 200, lenient=True) == []


def test_a_payload_search_ignores_spaces_only_between_tokens(store, views):
    stored = (
        r'{"to":"ö\"","id":10,"at":[1,2]}',
        '{"to": "\\u00f6\\"",\n "id": 10, "at": [ 1, 2 ]}',
        r'{"note":"\\","at":"[1,2] a, b"}',
    )
    job_ids = [store.queue("q").enqueue(RawJson(text)) for text in stored]
    for text in (r'"to": "ö\""', '"id":10', 'id" : 10, "a', "[1, 2]", '10,"at":[1'):
        assert ids(views, payload=text) == job_ids[:2], text
    for text in ("a,b", '"id":1 0', '"i d":10', '"é", ' * 200):
        assert ids(views, payload=text) == [], text


def test_the_task_is_read_from_any_payload(store, views):
    huge = "x" * 2 * TASK_CHARS
    tasks = [
        {"task": "é.send", "args": ["\0", "\ud800"]},
        {"args": [{"task": "other"}], "task": "é.send"},
        {"task": "é.send", "args": [huge]},
        RawJson(f' {{ "n" : {"9" * 5000} , "task" : "é.send" }}'),
    ]
    others = ["é.send", ["task", "é.send"], {"task": ["é.send"]}, {"a": {"task": "é.send"}}, None]
    queue = store.queue("q")
    job_ids = [queue.enqueue(payload) for payload in [*others, {"a": huge}, *tasks]]
    assert ids(views, 1, task="é.send") == job_ids[-4:]
    assert ids(views, task="other") == ids(views, task="send") == []
    [page] = read_pages(views)
    assert [job["task"] for job in page.jobs] == [None] * 6 + ["é.send"] * 4
    assert len(page.jobs[-2]["payload"]) == PREVIEW_CHARS
    page = find_jobs(views, JobFilter(job_id=job_ids[-2]), limit=1, whole=True, time_limit_s=None)
    assert json.loads(page.jobs[0]["payload"]) == tasks[2]


def test_a_damaged_or_foreign_cursor_is_rejected(store, views):
    store.queue("q").enqueue_batch(range(3))
    cursor = next(read_pages(views, 1)).next
    search = f"{views.is_postgres} {JobFilter()!a}"
    position = job_search.decode(cursor, search)
    changes = [{"stage": 9}, {"as_of": 2**62}, {"key": ("x",)}, {"queue": 1}, {"crowded_at": 1}]
    forged = [job_search.encode(position._replace(**change), search) for change in changes]
    for bad in ["", "7", "é", cursor[:-1], cursor[1:], cursor.swapcase(), f"{cursor}A", *forged]:
        with pytest.raises(InvalidOption, match="Start again from the first page"):
            ids(views, after=bad)
    with pytest.raises(InvalidOption, match="other filters"):
        ids(views, after=cursor, condition="ready")


@pytest.mark.parametrize(
    "criteria",
    [{"condition": "running"}, {"job_id": "1"}, {"job_id": 2**63}, {"task": ""}, {"key": 1}],
)
def test_an_invalid_filter_is_rejected(criteria):
    with pytest.raises(InvalidOption, match=f"{next(iter(criteria))} must"):
        JobFilter(**criteria)


def test_a_viewer_can_search(pg_url, roles):
    with alkstore.open(pg_url) as store:
        job_id = store.queue("q").enqueue("needle")
    with connect_views(roles.create("viewer"), "alkstore") as views:
        assert ids(views, payload="needle") == ids(views, queue="q") == [job_id]


def test_a_debounced_job_that_expires_while_it_waits_is_listed_once(store, views, clock):
    queue = store.queue("q")
    running, expired, waiting = (
        queue.enqueue(0, serial_key="debounce=k", expires_s=seconds) for seconds in (9, 1, 9)
    )
    queue.claim_batch("w", 9)
    clock.advance(2)
    assert ids(views) == [running, waiting, expired]
    assert ids(views, condition="expired") == [expired]
    counts = count_jobs(views, "q")
    assert (counts["waiting"], counts["expired"]) == ((1, True), (1, True))


def test_a_list_takes_three_queries_for_each_queue_with_ready_jobs(store, views, monkeypatch):
    counts = []
    for name in ("rows", "search_step"):
        monkeypatch.setattr(views, name, Mock(wraps=getattr(views, name)))
    for queues in ("a", "b", "cdefg"):
        for name in queues:
            store.queue(name).enqueue_batch(range(3))
        views.rows.reset_mock()
        find_jobs(views, JobFilter(), limit=50, time_limit_s=None)
        counts.append(views.rows.call_count)
    assert counts[2] - counts[1] == 5 * 3
    assert views.search_step.call_count <= len(counts)
