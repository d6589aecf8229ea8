"""Suggested searches tell real errors apart, and count what the ordinary search selects."""

import json
import subprocess
import sys

import psycopg
import pydantic
import pytest
import sqlalchemy

from alkstore._ops.connections import connect_views
from alkstore._ops.jobs import bulk
from alkstore._ops.jobs.error_phrases import telling_phrases
from alkstore._ops.jobs.job_filter import JobFilter
from alkstore._ops.jobs.suggested_searches import Search, suggest_searches, with_phrase
from tests.python.helpers.batches import bury, dead_ids
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running

NAMES = ("Ana de la Cruz", "Bo O'Neil", "Jürgen Müller", "李伟", "Eve Wu")
# As the Node.js worker stores them.
FRAMES = "\n    at file:///app/sync.mjs:2:195\n    at run (file:///app/handler.mjs:32:47)"
NODE_CAUSES = (
    "TypeError: Cannot read properties of null (reading 'x')",
    "TypeError: Invalid URL",
    """SyntaxError: Unexpected token '<', "<html>" is not valid JSON""",
)


def fail_with(queue, errors):
    return [bury(queue, 1, error)[0] for error in errors]


def suggested(target, job_ids, lenient=False):
    """Return the searches, and the jobs that each phrase selects, after checking its count."""
    with connect_views(target, "alkstore") as views:
        searches = suggest_searches(views, job_ids, None, lenient=lenient)
        selections = []
        for phrase, jobs, _ in searches:
            if phrase is not None:
                filter = JobFilter(error=phrase, lenient=lenient)
                found = sorted(bulk.matching_ids(views, "discard", filter))
                assert found == sorted(with_phrase(views, job_ids, None, phrase, lenient=lenient))
                assert (len(found), phrase.isprintable(), phrase[0] != "-") == (jobs, True, True)
                selections.append(found)
    others = sum(search.jobs for search in searches if search.phrase is None)
    assert others == len(set(job_ids).difference(*selections))
    return searches, selections


def assert_three_kinds_are_apart(target, job_ids):
    for lenient in (False, True):
        searches, selections = suggested(target, job_ids, lenient)
        assert all(job_ids[kind::3] in selections for kind in range(3)), searches


class Order(pydantic.BaseModel):
    customer: str
    currency: str
    quantity: int


def validate(n):
    fields = [{"quantity": n}, {"currency": "EUR"}, {"currency": "EUR", "quantity": "many"}]
    Order(customer=NAMES[n % 5], **fields[n % 3])


def query(n):
    sql = ["SELECT :name FROM users", "SELECT :name, age", "SELECT upper(:name, 2)"][n % 3]
    with sqlalchemy.create_engine("sqlite://", poolclass=sqlalchemy.NullPool).connect() as database:
        database.execute(sqlalchemy.text(sql), {"name": NAMES[n % 5]})


def wrap(n):
    causes = [TimeoutError("read timed out"), ConnectionError("reset"), KeyError("plan")]
    raise RuntimeError("the billing API failed") from causes[n % 3]


@pytest.mark.parametrize("handler", [validate, query, wrap])
@pytest.mark.sampled
def test_the_errors_of_a_python_worker_are_told_apart(store, target, handler):
    queue = store.queue("q")
    job_ids = queue.enqueue_batch(range(30), max_attempts=1)
    with running(store, {"q": lambda job: handler(job.payload)}, tracebacks=True):
        until(lambda: dead_ids(queue) == job_ids)
    assert_three_kinds_are_apart(target, job_ids)


def test_a_rare_error_outside_the_sample_is_counted(store, target, monkeypatch):
    monkeypatch.setattr("alkstore._ops.jobs.suggested_searches._SAMPLED", 4)
    monkeypatch.setattr("alkstore._ops.jobs.suggested_searches.IDS_PER_QUERY", 7)
    job_ids = bury(store.queue("q"), 99, "error 21211") + bury(store.queue("q"), 1, "error\n21610")
    assert suggested(target, job_ids)[0] == [
        Search("error 21211", 99),
        Search(None, 1, "error 21610"),
    ]


def test_the_sample_is_spread_over_the_jobs(store, target):
    queue = store.queue("q")
    job_ids = bury(queue, 300, "HTTP 500") + bury(queue, 100, "HTTP 502")
    assert suggested(target, job_ids)[0] == [Search("HTTP 500", 300), Search("HTTP 502", 100)]


@on_sqlite
def test_the_causes_of_a_node_error_are_told_apart(store, target):
    errors = [f"Error: sync failed{FRAMES}\nCaused by: {cause}{FRAMES}" for cause in NODE_CAUSES]
    assert_three_kinds_are_apart(target, fail_with(store.queue("q"), errors * 2))


@on_sqlite
def test_the_exceptions_of_a_command_are_told_apart(store, target):
    queue = store.queue("q")
    job_ids = queue.enqueue_batch(["{}['plan']", "1 / 0", "int('x')"] * 2, max_attempts=1)
    command = f"{sys.executable} -SI -c 'eval(eval(input()))'"
    work = [sys.executable, "-m", "alkstore", "work", "q", "--exec", command, "--url", target]
    with subprocess.Popen(work) as worker:
        try:
            until(lambda: dead_ids(queue) == job_ids)
        finally:
            worker.terminate()
    assert_three_kinds_are_apart(target, job_ids)


@on_postgres
def test_the_errors_of_run_jobs_are_told_apart(store, target):
    job_ids = store.queue("q").enqueue_batch(range(9), max_attempts=1)
    with psycopg.connect(target, autocommit=True) as connection:
        connection.execute("""
            CREATE FUNCTION pg_temp.ship(payload json, queue text) RETURNS void AS $$ BEGIN
              RAISE 'order % is not ready', payload USING DETAIL =
                (ARRAY['Not paid.', 'Out of stock.', 'No address.'])[payload::text::int % 3 + 1];
            END $$ LANGUAGE plpgsql""")
        connection.execute("CALL alkstore.run_jobs('q', 'pg_temp.ship', until_idle => true)")
    assert_three_kinds_are_apart(target, job_ids)


def test_any_text_is_counted_as_it_is_searched(store, target):
    errors = [
        "--full: 100%_of\\c:\\ (a|b)* [x] 'it''s' <b>$1</b> %s ?",
        "--full: 100xxof c (ab)",
        "Ärger\tmit\r\n\u00a0ÖL",
        "ärger mit öl",
        "\x1b[31mred\x1b[0m\u200b alert",
        "无法发送邮件",
        "expired",
        "x " * 30_000 + "\n" * 3000 + "disk full",
        "",
    ]
    job_ids = fail_with(store.queue("q"), errors * 2)
    assert job_ids[2::9] in suggested(target, job_ids)[1]
    assert sorted(job_ids[2::9] + job_ids[3::9]) in suggested(target, job_ids, lenient=True)[1]


def test_at_most_eight_phrases_are_suggested():
    errors = [f"HTTP {code}" for code in range(500, 520)]
    assert telling_phrases(errors * 5) == errors[:8]


@on_sqlite
def test_each_listed_text_works_with_the_error_option(command, store):
    fail_with(store.queue("q"), ["invalid order\n-x\tis missing", "invalid order\nno total"] * 2)
    bury(store.queue("q"), 1, "invalid order\nrare")
    group = json.loads(command("dead", "q", "--by-error", "--json")[1])
    assert group["others"] == {"jobs": 1, "example": "invalid order rare"}
    for message in group["messages"]:
        assert command("revive", "q", "--error", message["text"])[1] == "dead jobs revived: 2\n"
    assert dead_ids(store.queue("q")) == [5]
