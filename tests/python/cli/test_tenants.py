"""Tenants in the commands, doctor and the metrics."""

import io

import pytest

from alkstore._ops.connections import connect_views
from alkstore.cli.main import parser
from tests.python.cli.remedies import shell_command, typed
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.commands import objects
from tests.python.helpers.metrics import samples
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

ODD = "a/b.'\"\n<i>/tenant=%s"


def findings(command):
    rows = objects(command("doctor", "--json")[1])
    assert [row["subject"] for row in rows] == ["q"] * len(rows)
    by_name = {row["finding"]: row for row in rows}
    assert len(by_name) == len(rows)
    return by_name


def test_stats_and_metrics_have_one_row_for_a_queue_and_its_tenants(command, store, clock):
    queue = store.queue("q")
    queue.set_limit(concurrency=1, per_tenant=True)
    queue.tenant("big").enqueue_batch(range(5))
    queue.tenant("big").claim_one("w")
    queue.tenant("off").enqueue_batch(range(2))
    queue.tenant("off").pause()
    queue.tenant("idle").set_limit(rate=5)
    clock.advance(90)
    queue.tenant("new").enqueue(1)
    clock.advance(5)
    assert command("stats")[1].splitlines() == [
        "QUEUE  READY  OLDEST  DELAYED  RUNNING  WORKERS  JOBS/MIN  TENANTS  LIMIT",
        "q          7      5s        -        1        -         -        3  "
        "1 of 3 tenants held; each tenant is limited to 1 at once",
    ]
    assert command("stats", "q", "--limit", "2")[1].splitlines() == [
        "TENANT  READY  OLDEST  DELAYED  RUNNING  LIMIT",
        "big         4  1m 35s        -        1  held by its limit of 1 at once",
        "off         2  paused        -        -  limited by default to 1 at once",
    ]
    [idle] = objects(command("stats", "q", "--tenant", "idle", "--json")[1])[0]["tenants"]
    assert (idle["queue"], idle["rate"], idle["inherited"]) == ("q/tenant=idle", 5, False)
    queue.tenant("new").claim_one("w").ack()
    metrics = samples(command("metrics")[1])
    assert metrics["alkstore_queue_held"] == metrics["alkstore_queue_held_tenants"] == {("q",): 1}
    assert metrics["alkstore_oldest_ready_age_seconds"] == {("q",): 0}
    assert metrics["alkstore_queue_tenants"] == {("q",): 2}
    assert metrics["alkstore_tenant_concurrency_limit"] == {("q",): 1}


@pytest.mark.slow
def test_commands_on_a_queue_include_its_tenants(command, store, monkeypatch):
    def ids(*arguments):
        return [job["job_id"] for job in objects(command(*arguments, "--json")[1])]

    queue = store.queue("q")
    own, first = queue.enqueue(0), int(command("enqueue", "q", "1", "--tenant", ODD)[1])
    second, third = queue.tenant("b").enqueue_batch([2, 3])
    others = [store.queue(name) for name in ("q/tenant", "q/tenant>", "qq/tenant=b")]
    for other in others:
        other.enqueue_batch([1, 2])
        other.claim_one("w").fail("no")
    assert ids("jobs", "q") == [own, first, second, third]
    assert ids("jobs", "q", "--tenant", ODD) == ids("jobs", f"q/tenant={ODD}") == [first]
    assert ids("get", "q", str(first)) == [first]
    assert command("get", "q", str(first), "--tenant", "b")[0] == 3
    assert command("jobs", "q")[1].split()[:2] == ["ID", "TENANT"]
    for part in (queue, queue.tenant(ODD), queue.tenant("b")):
        part.claim_one("w").fail("no")
    assert ids("dead", "q") == [second, first, own]
    assert command("revive", "q", str(first))[1] == "dead jobs revived: 1\n"
    assert command("cancel", "q", str(first))[0] == 0
    monkeypatch.setattr("sys.stdin", io.StringIO("y\ny\n"))
    _, output, question = command("discard", "q", "--all")
    assert question.endswith("Permanently delete 2 dead jobs from queue q and its tenants? [y/N] ")
    assert output == "dead jobs discarded: 2\n"
    assert command("cancel", "q", "--all")[1] == "jobs cancelled: 1\n"
    assert len(ids("jobs", "--all-queues", "--condition", "any")) == 2 * len(others)


@pytest.mark.slow
def test_limits_of_a_queue_of_each_tenant_and_of_one_tenant(command, store):
    def limit(*arguments):
        return command("limit", *arguments)[1].splitlines()

    store.queue("q").tenant("a").enqueue(1)
    assert limit("q", "--rate", "9") == ["queue q is limited to 9 per second"]
    also = "the queue's limit also applies: 9 per second"
    assert limit("q", "--per-tenant", "--concurrency", "3") == [
        "by default, each tenant of queue q is limited to 3 at once",
        also,
    ]
    assert limit("q")[1:] == ["the limit for each tenant applies: 3 at once"]
    assert limit("q", "--tenant", "a") == [
        "tenant a of queue q has no limit of its own",
        "the limit for each tenant applies: 3 at once",
        also,
    ]
    assert limit("q", "--tenant", "a", "--concurrency", "5") == [
        "tenant a of queue q is limited to 5 at once (was 3 at once, inherited)",
        also,
    ]
    assert limit()[2:] == ["q --per-tenant  3 at once", "q/tenant=a      5 at once"]
    assert command("pause", "q", "--tenant", "a") == (0, "paused tenant a of queue q\n", "")
    assert store.queue("q").tenant("a").claim_one("w") is None


def test_stats_and_doctor_show_that_the_queues_limit_holds_its_tenants(command, store, clock):
    queue = store.queue("q", visibility_timeout_s=3600)
    queue.set_limit(concurrency=1)
    queue.tenant("a").enqueue(1)
    queue.tenant("b").enqueue(2)
    queue.tenant("a").claim_one("w")
    clock.advance(301)
    queue.set_shared_limit(rate=100)
    assert command("stats")[1].endswith("  held by its limit of 1 at once\n")
    held, running = command("stats", "q")[1].splitlines()[1:]
    assert held.endswith("  held by the queue's limit of 1 at once")
    assert running.endswith("  queue's limit of 1 at once; shared limit of 100 per second")
    [row] = objects(command("stats", "q", "--tenant", "b", "--json")[1])[0]["tenants"]
    assert (row["held_by"], row["queue_limit"], row["shared"]) == (
        "the queue's limit of 1 at once",
        {"concurrency": 1, "rate": None, "per_s": None},
        {"concurrency": None, "rate": 100, "per_s": 1},
    )
    report = command("doctor")[1]
    assert "held by its limit of 1 at once: 1 job is ready to run" in report
    assert "alkstore limit q --concurrency 2" in report
    assert "If job 1 hangs, cancel it:  alkstore cancel q 1" in report
    assert command("cancel", "q", "1", "--yes")[0] == 0


def test_tenant_options_are_never_ignored(command, store):
    for line in (
        "limit --tenant a",
        "limit --per-tenant",
        "limit q --tenant a --per-tenant",
        "cancel --tenant a --all",
        "cancel --all-queues --tenant= --all",
        "stats --limit 3",
        "stats postgresql://",
        "work q --tenant a --tenants --exec true",
    ):
        assert command(*line.split())[0] == 2, line
    assert "tenant must be 1 to" in command("cancel", "q", "--all", "--tenant", "")[2]


@pytest.mark.slow
def test_doctor_reports_tenants_under_their_queue(command, store, clock):
    clock.hide()
    queue = store.queue("q", visibility_timeout_s=10)
    for name in (ODD, "b"):
        tenant = queue.tenant(name)
        tenant.enqueue_batch([1, 2, 3])
        tenant.enqueue(4, expires_s=1)
        tenant.claim_batch("w", 2)[0].fail("no")
    clock.advance(400)
    found = findings(command)
    assert {name: row["detail"] for name, row in found.items()} == {
        "no worker": "6 minutes behind, and has no worker: 4 jobs are ready to run",
        "lost workers": "6 minutes since a lease expired: w did not finish 2 jobs",
        "dead letters": "2 dead jobs, 2 with the error: no",
        "unswept": "2 expired jobs have not been moved to the dead-letter queue",
    }
    assert parser().parse_args(shell_command(found["no worker"]["remedy"]).split()[1:]).tenants
    assert len(execute(store, found["dead letters"]["remedy"])) == 2
    execute(store, found["unswept"]["remedy"])
    check_in(store, "w", "q", 1)
    assert set(findings(command)) == {"falls behind", "lost workers", "dead letters"}


@pytest.mark.slow
def test_doctor_names_the_worst_held_and_paused_tenant(command, store, clock):
    clock.hide()
    queue = store.queue("q")
    queue.set_limit(concurrency=1, per_tenant=True)
    queue.tenant("own").set_limit(concurrency=2)
    for name in (ODD, "heir", "off", "own"):
        queue.tenant(name).enqueue_batch([1, 2, 3])
        clock.advance(1)
    for name in (ODD, "off"):
        queue.tenant(name).pause()
    clock.advance(3700)
    queue.tenant("heir").claim_one("w").ack()  # between two jobs
    queue.tenant("own").claim_batch("w", 2)
    check_in(store, "w", "q", 4, busy=2)
    found = findings(command)
    assert {name: row["detail"].partition("minutes ")[2] for name, row in found.items()} == {
        "held by limit": "behind, and held by its limit of 1 at once: 2 jobs are ready to run "
        "(tenant heir)",
        "paused": f"waiting in a paused queue: 3 jobs are ready to run (tenant {ODD})",
    }
    execute(store, found["paused"]["remedy"])
    assert not queue.tenant(ODD).resume()
    queue.pause()
    [paused] = findings(command).values()
    assert paused["detail"].endswith("in a paused queue: 9 jobs are ready to run")


@pytest.mark.slow
def test_work_serves_tenants(store, target, tmp_path):
    store.queue("q").tenant("acme").enqueue(1)
    seen = tmp_path / "seen"
    with typed(target, f":  alkstore work q --tenants --exec 'echo $ALKSTORE_TENANT > {seen}'"):
        until(lambda: seen.exists() and seen.read_text() == "acme\n")


@pytest.mark.slow
def test_commands_select_a_tenant_in_all_queues(command, store, monkeypatch):
    def queues(name, tenant=ODD):
        rows = objects(command(name, "--all-queues", "--tenant", tenant, "--json")[1])
        return sorted(job["queue"] for job in rows)

    own = sorted(f"{base}/tenant={ODD}" for base in ("q", "q-2", "r"))
    others = ["q", "q/tenant=a", "q/tenant=z", "p/tenant=z", f"q/tenant={ODD}2"]
    store.outbox(own[0]).enqueue(1)
    for queue in map(store.queue, own + others):
        queue.enqueue_batch([1, 2])
        queue.claim_one("w").fail("no")
    assert queues("jobs") == queues("dead") == own
    assert queues("jobs", "%s") == queues("dead", "%s") == []
    [stats] = objects(command("stats", "--tenant", ODD, "--json")[1])
    assert sorted(row["queue"] for row in stats["tenants"]) == own
    assert command("stats", "--tenant", "a")[1].splitlines()[1].startswith("q/tenant=a ")
    assert command("stats", "--tenant", "x")[1] == "no jobs in any queue of tenant x\n"
    everywhere = ("--all-queues", "--all", "--tenant")
    assert command("revive", *everywhere, ODD, "--yes")[1] == "dead jobs revived: 3\n"
    assert command("cancel", *everywhere, ODD, "--yes")[1] == "jobs cancelled: 6\n"
    monkeypatch.setattr("sys.stdin", io.StringIO("y\n"))
    assert "2 dead jobs from all queues of tenant z?" in command("discard", *everywhere, "z")[2]
    assert queues("dead", "a") == queues("jobs", "a") == ["q/tenant=a"]


@pytest.mark.slow
def test_the_remedy_for_a_flooding_tenant_shows_its_tasks_and_pauses_it(command, store, clock):
    clock.hide()
    tenant = store.queue("q").tenant(ODD)
    tenant.enqueue_batch([{"task": "send"}] * 101)
    clock.advance(400)
    check_in(store, "w", "q", 1)
    assert "tenants=True" in findings(command)["flooding tenant"]["remedy"]
    tenant.claim_one("w")
    [remedy] = (row["remedy"] for row in findings(command).values())
    assert "worker" not in remedy.lower()
    assert execute(store, remedy) == [("send", 101)]
    execute(store, remedy.partition("pause it: ")[2])
    assert tenant.resume()


@pytest.mark.slow
def test_a_shared_limit_is_shown_as_holding_the_jobs(command, store, clock):
    clock.hide()
    queue = store.queue("q", visibility_timeout_s=10)
    queue.set_shared_limit(concurrency=1, rate=120, per_s=60)
    assert command("stats")[1].endswith("  shared limit of 1 at once and 120 per minute\n")
    for name in "ab":
        queue.tenant(name).enqueue_batch([1, 2])
    queue.tenant("a").claim_one("lost")
    clock.advance(400)
    queue.tenant("b").claim_one("w")
    held = "held by the shared limit of 1 at once and 120 per minute"
    assert command("stats")[1].endswith(f"{held}\n")
    assert command("stats", "q")[1].count(held) == 2
    metrics = samples(command("metrics")[1])
    assert metrics["alkstore_queue_held"] == {("q",): 1}
    assert metrics["alkstore_shared_concurrency_limit"] == {("q",): 1}
    assert metrics["alkstore_shared_rate_limit"] == {("q",): 2}
    found = findings(command)
    assert set(found) == {"held by limit", "lost workers"}
    assert [len(execute(store, row["remedy"])) for row in found.values()] == [1, 1]
    execute(store, found["held by limit"]["remedy"].partition("for example: ")[2])
    assert queue.get_shared_limit() == (2, 240, 60)


def test_the_job_details_views_show_the_tenant_and_task(target, store):
    """This also runs through a router."""
    store.queue("q").set_history(60)
    tenant = store.queue("q").tenant(ODD)
    tenant.enqueue_batch([{"args": "x" * 3000, "task": "send"}] * 3)
    tenant.claim_one("w").ack()
    tenant.claim_one("w").fail("no")
    with connect_views(target, "alkstore") as views:
        for kind in ("live", "dead", "finished"):
            sql = f"SELECT tenant, task FROM alkstore.{kind}_job_details WHERE queue = 'q'"
            assert [*views.rows(sql, ())] == [(ODD, "send")]
