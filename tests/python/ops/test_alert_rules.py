"""promtool evaluates the example alert rules on samples that the real exporter produced."""

import json
import re
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
import yaml

from alkstore.tasks import App
from tests.harness.unpacked_programs import program
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.limited_queues import BEHIND, create_limited_queues

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]
RULES = ROOT / "examples/prometheus/alkstore.rules.yml"
TARGET = 'job="alkstore",instance="a"'


def promtool(*arguments):
    done = subprocess.run([program("promtool"), *arguments], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def assert_alerts(folder, scrapes, expected):
    """Check which alerts are firing, given one scrape per minute. None is a failed scrape.

    `expected` maps a minute to all its alerts, each with the value of its queue or finding label.
    """
    parsed = [
        {f"up{{{TARGET}}}": "0" if scrape is None else "1"}
        | {
            f"{name}{{{TARGET},{labels}}}": value
            for name, labels, value in re.findall(r"^(\w+)\{(.*)\} (\S+)$", scrape or "", re.M)
        }
        for scrape in scrapes
    ]
    series = [
        {"series": name, "values": " ".join(samples.get(name, "stale") for samples in parsed)}
        for name in sorted(set().union(*parsed))
    ]
    firing = 'label_join(ALERTS{alertstate="firing"}, "subject", "", "queue", "finding")'
    checks = [
        {
            "expr": f"count by (alertname, subject) ({firing})",
            "eval_time": f"{minute}m",
            "exp_samples": [
                {"labels": labels(*alert.split(" ", 1)), "value": 1} for alert in alerts
            ],
        }
        for minute, alerts in expected.items()
    ]
    test = {"interval": "1m", "input_series": series, "promql_expr_test": checks}
    (folder / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [test]}))
    promtool("test", "rules", folder / "test.yml")


def labels(alert, subject=None):
    return f'{{alertname="Alkstore{alert}"' + (f',subject="{subject}"}}' if subject else "}")


def fail_jobs(queue, count):
    queue.enqueue_batch(range(count))
    for job in queue.claim_batch("worker", count):
        job.fail("no such address")


@pytest.fixture
def scrape(command, clock):
    clock.hide()

    def scrape():
        status, output, error = command("metrics")
        assert (status, error) == (0, "")
        return output

    return scrape


def test_the_rules_are_valid_and_documented():
    promtool("check", "rules", RULES)
    [group] = yaml.safe_load(RULES.read_text())["groups"]
    page = (ROOT / "docs/operations/monitoring.md").read_text()
    assert re.findall(r"^\| (Alkstore\w+) \| (\w+) ", page, re.M) == [
        (rule["alert"], rule["labels"]["severity"]) for rule in group["rules"]
    ]


def test_a_queue_that_never_had_a_worker_and_dead_jobs(store, clock, scrape, tmp_path):
    store.queue("unserved").enqueue_batch(range(3200))
    fail_jobs(store.queue("failing"), 308)
    store.queue("paused").enqueue(1)
    store.queue("paused").pause()
    store.queue("delayed").enqueue(1, delay_s=86400)
    store.queue("just due").enqueue(1, delay_s=1190)
    clock.advance(1200)
    metrics = scrape()
    assert 'severity="critical"' not in metrics  # an alert on critical findings is not enough
    backlog = ["NoWorker unserved", "QueueBehind unserved"]
    dead = ["DeadJobsGrowing failing"]
    assert_alerts(tmp_path, [metrics] * 32, {4: dead, 5: backlog + dead, 31: backlog})


@pytest.mark.parametrize("engine", ["sqlite"])
def test_slow_lost_and_custom_workers(store, clock, scrape, tmp_path):
    for name in ("slow", "lost", "custom", "paused"):
        store.queue(name, visibility_timeout_s=3600).enqueue_batch([1, 2])
    store.queue("crashed", visibility_timeout_s=60).enqueue(1)
    for name in ("custom", "crashed"):
        assert store.queue(name).claim_one("never checks in")
    for name in ("lost", "paused"):
        check_in(store, "old", name, 1, done=1)
    store.queue("paused").pause()
    clock.advance(1200)
    check_in(store, "new", "slow", 1)
    paused = scrape()
    store.queue("paused").resume()
    alerts = ["CriticalFinding no worker", "NoWorker lost", "NoWorker crashed"]
    alerts += ["QueueBehind slow", "QueueBehind lost", "QueueBehind custom"]
    resumed = [*alerts, "NoWorker paused", "QueueBehind paused"]
    assert_alerts(
        tmp_path, [paused] * 6 + [scrape()] * 6, {1: [], 5: alerts, 10: alerts, 11: resumed}
    )


@pytest.mark.parametrize("engine", ["sqlite"])
def test_a_limit_silences_the_backlog_alerts_only_while_it_holds(store, clock, scrape, tmp_path):
    create_limited_queues(store, clock, waited_s=1200)
    alerts = ["CriticalFinding no worker", "NoWorker abandoned", "NoWorker unserved"]
    alerts += [f"QueueBehind {name}" for name in BEHIND]
    assert_alerts(tmp_path, [scrape()] * 6, {5: alerts})


@pytest.mark.parametrize("engine", ["sqlite"])
def test_only_new_dead_jobs_raise_an_alert(store, scrape, tmp_path):
    fail_jobs(store.queue("old"), 3)
    before = scrape()
    fail_jobs(store.queue("old"), 1)
    fail_jobs(store.queue("new"), 1)
    scrapes = [before] * 35 + [None] * 5 + [before] * 40 + [scrape()] * 32
    expected = {34: [], 36: [], 37: ["ExporterDown"], 40: [], 67: [], 79: [], 111: []}
    growing = ["DeadJobsGrowing old", "DeadJobsGrowing new"]
    assert_alerts(tmp_path, scrapes, expected | {80: growing, 105: growing})


def test_a_silent_worker_alerts_before_its_leases_expire(store, clock, scrape, tmp_path):
    queue = store.queue("limited")
    queue.set_limit(concurrency=1)
    queue.enqueue_batch([1, 2])
    assert queue.claim_one("dead")
    check_in(store, "dead", "limited", 1, busy=1)
    scrapes = []
    for _ in range(7):
        check_in(store, "restarted", "limited", 1)
        scrapes.append(scrape())
        clock.advance(60)
    silent = ["SilentWorker silent worker"]
    assert_alerts(tmp_path, scrapes, {1: [], 2: silent, 5: silent, 6: []})


def test_unrunnable_jobs_alert_unless_a_deploy_soon_ends(store, target, command, tmp_path):
    """Uses the real clock, which a burst worker needs in order to exit."""
    healthy = command("metrics")[1]
    store.queue("default").enqueue({"task": "new", "args": [], "kwargs": {}})
    with closing(App(target)) as app:
        app.task(name="old")(lambda: None)
        app.worker(burst=True).run()
    declined = [command("metrics")[1]] * 6
    assert_alerts(tmp_path, declined + [healthy] * 6, {5: [], 10: []})
    expected = {9: [], 10: ["UnrunnableJobs unrunnable jobs"], 15: []}
    assert_alerts(tmp_path, [*declined, healthy, *declined, *[healthy] * 3], expected)


def test_an_exporter_that_is_never_scraped(tmp_path):
    assert_alerts(tmp_path, [], {1: [], 2: ["ExporterDown"]})


def test_a_failed_query_of_sql_exporter_alerts_although_the_scrape_succeeds(tmp_path):
    failed = 'scrape_errors_total{collector="alkstore"} 1'
    healthy = 'alkstore_findings{severity="notice",finding="none"} 0'
    scrapes = [healthy] * 3 + [failed] * 4 + [f"{failed}\n{healthy}"] * 4
    assert_alerts(tmp_path, scrapes, {2: [], 5: ["ExporterDown"], 10: []})


def test_failing_jobs_alert_unless_they_soon_recover(store, scrape, tmp_path):
    healthy = scrape()
    store.queue("q").enqueue_batch(range(50))
    for job in store.queue("q").claim_batch("w", 50):
        job.retry("no", delay_s=60)
    assert_alerts(tmp_path, [scrape(), *[healthy] * 3], {1: [], 2: []})
    assert_alerts(tmp_path, [scrape()] * 3, {1: [], 2: ["FailingJobs failing jobs"]})
