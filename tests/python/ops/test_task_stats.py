"""Statistics by task in `alkstore tasks` and the dashboard, and the dashboard's charts."""

import json

import pytest

from alkstore._ops.monitoring import task_stats
from alkstore._ops.monitoring.task_stats import find_slowdown
from alkstore.web.charts import backlog_chart, duration_chart
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.commands import objects
from tests.python.helpers.dashboard import (
    dashboard,
    seen,
)
from tests.python.helpers.html import Page
from tests.python.helpers.tiers import on_sqlite


@pytest.fixture(autouse=True)
def unlimited_comparison(monkeypatch):
    """On a busy machine, a timeout would leave slower tasks out of the overview."""
    monkeypatch.setattr(task_stats, "_TIMEOUT_S", None)


@pytest.fixture
def report(store, engine):
    call = "SELECT alkstore.check_in_tasks('q', %s::text)"
    if engine == "sqlite":
        call = "INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('q', ?)"

    def report(*tasks):
        with store.transaction() as tx:
            tx.connection.execute(call, [json.dumps(tasks)])

    return report


@pytest.fixture
def slowed(store, report, clock):
    store.queue("q").tenant("acme").enqueue_batch(range(7))
    for ms in (80, 320):
        clock.advance(2 * 86400)
        check_in(store, "w", "q", 1)
        report(
            {"task": "resize", "done": 30, "took": {ms: 30}, "waited": {16: 30}},
            {"task": "email", "done": 90, "retried": 9, "failed": 1, "took": {8: 100}},
        )


@pytest.mark.usefixtures("slowed")
def test_the_command_lists_a_slower_task_first(command):
    assert command("tasks")[1].splitlines() == [
        "TASK    QUEUE  RUNS  FAILED    P50    P95  WAIT P95  SLOWER",
        "resize  q        30      0%  320ms  320ms      16ms      4x",
        "email   q       100     10%    8ms    8ms         -",
        "",
        "resize in q: p50 run time was 320ms in the last hour, up from 80ms",
    ]
    [row] = objects(command("tasks", "q", "--json", "--span=week", "--sort=runs", "--limit=1")[1])
    assert (row["runs"], row["took_avg_ms"], row["slower"]) == (200, 8, None)
    [row] = objects(command("tasks", "--json", "--task", "siz")[1])
    assert (row["baseline_p50_ms"], row["slower"]["factor"]) == (80, 4)
    assert command("tasks", "x")[1] == "no worker has reported a task in queue x in the last day\n"
    assert command("tasks", "q/tenant=acme")[0] == command("tasks", "--outbox")[0] == 2


@pytest.mark.slow
@pytest.mark.usefixtures("slowed")
def test_a_viewer_sees_the_slower_task_and_the_charts(target, engine, request):
    if engine == "postgres":
        target = request.getfixturevalue("roles").create("viewer")
    page = seen(target, "/")
    assert "resize in q is 4\N{MULTIPLICATION SIGN} slower. Its p50 run time was 320ms" in page.text
    assert "resize" not in seen(target, "/", payloads=False).text
    page = seen(target, "/tasks")
    assert "resize is 4\N{MULTIPLICATION SIGN} slower." in page.text
    assert page.rows[2] == ["email", "q", "", "100", "10%", "8ms", "8ms", "8ms", "-"]
    assert "2001-09-13 01:00 Succeeded: 120, Failed: 10 (so far)" in page.text
    assert seen(target, "/tasks?sort=failures").rows[1][0] == "email"
    text = seen(target, "/task?queue=q&task=resize&span=week").text
    assert (
        "2001-09-13 00:00 p50: 320ms, p95: 320ms (so far) 2001-09-11 00:00 p50: 80ms, p95: 80ms"
        in text
    )
    text = seen(target, "/queue?queue=q&span=hour").text
    assert "2001-09-13 01:45 Most ready jobs: 7" in text
    assert "Waiting time p95 peak 16ms, latest 16ms" in text


def test_the_tasks_page_names_what_is_slow_or_failing_now(target, store, report, clock):
    store.queue("q").enqueue(1)
    for seconds, took_ms, done, failed in (
        (0, 80, 900, 0),
        (2 * 86400, 900, 900, 0),
        (5 * 3600, 80, 19, 31),
    ):
        clock.advance(seconds)
        report(
            {"task": "Recovered", "done": done, "took": {took_ms: done}},
            {"task": "Broken", "done": done, "retried": failed},
        )
    page = seen(target, "/tasks")
    assert "Broken is failing. 31 of its 50 runs in the last hour failed (62%)." in page.text
    assert [row[2:5] for row in page.rows[1:]] == [
        ["", "950", "3.3% (62% last hour)"],
        ["", "919", "0%"],
    ]
    assert "This task is failing." in seen(target, "/task?queue=q&task=Broken").text
    assert "slower" not in seen(target, "/task?queue=q&task=Recovered").text
    assert [row[0] for row in seen(target, "/tasks?task=bROKEN+&queue=Q").rows[1:]] == ["Broken"]


def test_the_backlog_chart_ends_with_the_current_backlog(target, store, clock):
    queue = store.queue("q")
    queue.enqueue_batch(range(7))
    check_in(store, "w", "q", 1)
    queue.ack_batch(queue.claim_batch("w", 7))
    assert "Backlog Peak 7, latest 0" in seen(target, "/queue?queue=q").text
    queue.enqueue_batch(range(9))
    assert "Backlog Peak 9, latest 9" in seen(target, "/queue?queue=q").text


def test_the_overview_names_only_clear_slowdowns(target, report, clock):
    histograms = {  # two days ago, three hours ago, and now
        "few runs": ({80: 500}, {}, {900: 19}),
        "few earlier runs": ({80: 19}, {}, {900: 500}),
        "outliers": ({80: 500}, {}, {80: 94, 9000: 6}),
        "two speeds": ({8: 51, 900: 49}, {}, {8: 49, 900: 51}),
        "recovered, with few runs": ({80: 500}, {900: 500}, {80: 3}),
        "recovered": ({80: 500}, {900: 500}, {80: 20}),
        "(other)": ({80: 500}, {}, {900: 500}),
        "doubled": ({80: 20}, {}, {160: 20}),
        "new": ({}, {80: 500}, {320: 20}),
        "daily": ({80: 20}, {640: 20}, {}),
        "worst": ({1: 20}, {}, {2048: 20}),
    }
    for n, seconds in enumerate((0, 2 * 86400, 3 * 3600)):
        clock.advance(seconds)
        for task, took in histograms.items():
            report({"task": task, "done": sum(took[n].values()), "took": took[n]})
    page = seen(target, "/")
    assert [link for link in page.links if link.startswith("task?")] == [
        f"task?queue=q&task={task}&span=week" for task in ("worst", "daily", "new")
    ]
    assert "worst in q is 2,048" in page.text
    assert "leaves out 1 more." in page.text
    assert "No problems" not in page.text


@on_sqlite
@pytest.mark.usefixtures("slowed")
def test_the_overview_says_that_a_comparison_timed_out(target, monkeypatch):
    for limit_s, text in ((-1, "timed out"), (None, "resize")):
        monkeypatch.setattr(task_stats, "_TIMEOUT_S", limit_s)
        page = seen(target, "/")
        assert (text in page.text, "queue?queue=q" in page.links) == (True, True)
        assert "No problems" not in page.text


@pytest.mark.slow
def test_every_task_name_has_a_page(target, report, command):
    names = ["", " ", "(other)", "<script>'%s alkstore.x&a=#/", "\x1b[2J\n\u202e", "日" * 200]
    report(*({"task": name, "done": 1} for name in names))
    browser = dashboard(target, write=False)
    links = [link for link in Page(browser.get("/tasks").text).links if link.startswith("task?")]
    pages = [browser.get(link).text for link in links]
    assert [Page(html).rows[1][:2] for html in pages] == [["Last hour", "1"]] * len(names)
    assert "<script>" not in "".join(pages)
    assert not {"\x1b", "\u202e"} & {*"".join(pages), *command("tasks")[1]}


@pytest.mark.slow
def test_empty_pages_and_invalid_parameters(installed_target):
    browser = dashboard(installed_target, write=False)
    for path in ("tasks", "tasks?queue=%00", "task?queue=q&task=%00", "queue?queue=q"):
        assert "No worker has reported" in browser.get(path).text
    assert browser.get("batches").status_code == 200
    invalid = ("tasks?span=year", "tasks?sort=x", "tasks?queue=q/tenant=a", "task?queue=q")
    for path in (*invalid, "queue?queue=q&span=x", "batches?state=x", "batches?after=x"):
        assert browser.get(path).status_code == 400
    for path in ("tasks", "task?queue=q&task=a"):
        assert dashboard(installed_target, write=False, payloads=False).get(path).status_code == 404


@pytest.mark.parametrize(
    ("spans", "factor"),
    [
        ({"hour": (20, 400, 800), "day": (500, 100, 300), "baseline": (900, 100, 300)}, 4),
        ({"day": (500, 100, 900), "baseline": (900, 100, 300)}, 3),  # for a part of the day
        ({"hour": (3, 100, 300), "day": (500, 900, 900), "baseline": (900, 100, 300)}, None),
        ({"day": (50, 100, 900), "baseline": (900, 100, 300)}, None),
        ({"day": (1, 400, 400), "baseline": (7, 100, 120)}, 4),  # a nightly task
        ({"day": (1, 400, 400), "baseline": (7, 100, 300)}, None),
        ({"hour": (50, 400, 400), "day": (500, 100, 400)}, 4),  # a new task
        ({"day": (500, 3, 3), "baseline": (900, 1, 1)}, None),
        ({"day": (500, 8, 8), "baseline": (900, 0, 0)}, 8),
        ({"day": (500, 8, 8), "baseline": (900, None, None)}, None),
    ],
)
def test_a_slowdown_must_stand_out_from_noise(spans, factor):
    columns = ("runs", "took_p50_ms", "took_p95_ms")
    slower = find_slowdown({s: dict(zip(columns, row, strict=True)) for s, row in spans.items()})
    assert (slower and slower["factor"]) == factor


def test_axes_have_round_values_that_cover_the_peak():
    periods = range(0, 900, 300)
    chart = backlog_chart(periods, [250_000, None, 210], {0}, 0)
    assert [*chart.value_ticks.values()] == ["0", "100,000", "200,000", "300,000"]
    assert chart.summary == "Peak at least 250,000, latest 0"
    chart = duration_chart("Wait", periods, [{0: 1}, {}, {8: 18, 150_000: 1, 900_000: 1}])
    assert [*chart.value_ticks.values()] == ["0", "1m", "2m", "3m"]
    assert (chart.x(1.5), chart.y(45_000)) == ("50.00%", "75.00%")
    assert [*duration_chart("Wait", periods, [{0: 1}] * 3).value_ticks] == [0, 1]
