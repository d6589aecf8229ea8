"""Doctor's remedies work when pasted into a shell or run as SQL, whatever the names."""

import subprocess

import pytest

from alkstore import Store
from alkstore.cli.main import parser
from tests.python.cli.remedies import shell_command, typed
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.clock import Clock
from tests.python.helpers.commands import Command, objects
from tests.python.helpers.doctor import behind
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import count, execute

pytestmark = pytest.mark.slow

NAMES = [
    "high priority", "Grüße", "it's", "-x", "--outbox", "$(x)", "two\nlines\n", "-\t",
    "back\\slash", "~", "100%s", "%quoted %command", "$revive$", "$claims$", "a';  -- b:  c",
]  # fmt: skip


def findings(command: Command, finding: str) -> dict[str, str]:
    """The remedy for each subject of a finding."""
    found = objects(command("doctor", "--json")[1])
    return {row["subject"]: row["remedy"] for row in found if row["finding"] == finding}


def test_the_shell_command_of_a_remedy_fixes_the_finding(
    command: Command, clock: Clock, store: Store, engine: str, target: str
) -> None:
    """[doctor]"""

    def remedies() -> dict[tuple[str, str], str]:
        found = objects(command("doctor", "--json")[1])
        return {(row["finding"], row["subject"]): row["remedy"] for row in found}

    clock.hide()
    lapsing = store.queue("high priority", visibility_timeout_s=1)
    lapsing.enqueue(1)
    lapsing.claim_one("w")
    store.outbox("-Grüße\n").enqueue(1)
    store.schedule("digest", "@every 1h", "digests", {})
    clock.advance(3700)
    found = remedies()
    assert set(found) == {
        ("lost workers", "high priority"),
        ("no worker", "high priority"),
        ("no worker", "__alkstore_outbox_-Grüße\n"),
        ("overdue schedule", "digest"),
    }
    for trouble, remedy in found.items():
        if trouble in remedies():  # starting a worker fixes two findings
            with typed(target, remedy):
                until(lambda trouble=trouble: trouble not in remedies())
                # A claim already clears the finding, but a shutdown would release the job again.
                until(lambda: count(store, engine, "condition = 'processing'") == 0)
    assert remedies() == {}


def test_a_shell_passes_any_queue_name_to_the_worker(
    command: Command, clock: Clock, store: Store
) -> None:
    """[doctor]"""
    clock.hide()
    for name in NAMES:
        store.queue(name).enqueue(1)
        store.outbox(name).enqueue(1)
    clock.advance(61)
    remedies = findings(command, "no worker")
    assert len(remedies) == 2 * len(NAMES)
    parse = parser().parse_args
    for subject, remedy in remedies.items():
        script = f"alkstore() {{ printf '%s\\0' \"$@\"; }}; {shell_command(remedy)}"
        options = parse(subprocess.check_output(["bash", "-c", script]).decode().split("\0")[:-1])
        assert "__alkstore_outbox_" * options.outbox + options.queue == subject
        assert options.exec == "true"


def test_statements_work_for_any_name(
    command: Command, clock: Clock, store: Store, engine: str
) -> None:
    """[doctor] Both the statement and the one in its comment act on the right object."""
    clock.hide()
    for name in NAMES:
        queue = store.queue(name, visibility_timeout_s=9999)
        queue.enqueue_batch([1, 2, 3])
        dead, _running = queue.claim_batch(name, 2)
        dead.fail("no")
        queue.pause()
        store.outbox(name).enqueue(1, expires_s=1)
        store.stream(name).subscribe(name)
        store.stream(name).publish(1)
        store.schedule(name, "@every 7d", name, {})
    schedules = "alkstore._schedule" if engine == "postgres" else "__alkstore_schedule_2"
    execute(store, f"UPDATE {schedules} SET last_error = 'disk full'")
    clock.advance(3601)
    expected = (
        "paused",
        "dead letters",
        "long job",
        "idle consumer",
        "unswept",
        "failing schedule",
    )
    for finding in expected:
        remedies = findings(command, finding)
        assert len(remedies) == len(NAMES), finding
        for remedy in remedies.values():
            assert remedy.isprintable()
            execute(store, remedy)
            # One name contains the separator, and its first occurrence is in the statement.
            if commented := behind(remedy.replace(";  -- b", "", 1)):
                execute(store, commented)
        assert findings(command, finding) == {}


@on_postgres
def test_a_remedy_reaches_every_row_under_an_editors_limit(
    command: Command, clock: Clock, store: Store
) -> None:
    """[doctor] The other remedies that change many rows are DO blocks."""
    clock.hide()
    execute(store, "SELECT alkstore.subscribe('s', 'c' || n) FROM generate_series(1, 150) n")
    store.stream("s").publish(1)
    clock.advance(3601)
    statement = behind(findings(command, "idle consumer")["s"])
    execute(store, f"{statement.removesuffix(';')} LIMIT 100")
    assert findings(command, "idle consumer") == {}


def test_the_claims_of_a_silent_worker_are_ended_for_any_name(
    command: Command, clock: Clock, store: Store, engine: str
) -> None:
    """[doctor]"""
    clock.hide()
    for name in NAMES:
        check_in(store, name, name, 2)
        for queue in (store.queue(name), store.queue("q/tenant=a")):
            queue.enqueue(1)
            assert queue.claim_one(name)
    clock.advance(46)
    remedies = findings(command, "silent worker")
    assert set(remedies) == set(NAMES)
    for ended, remedy in enumerate(remedies.values()):
        execute(store, remedy)
        assert count(store, engine, "condition = 'lapsed'") == 2 * ended
        execute(store, behind(remedy.replace(";  -- b", "", 1)))
    assert findings(command, "silent worker") == {}


def test_a_limit_is_raised_for_any_name(
    command: Command, clock: Clock, store: Store, engine: str
) -> None:
    """[doctor]"""
    claim_outbox = {
        "postgres": "SELECT alkstore.outbox_claim('{}', 'w')",
        "sqlite": "INSERT INTO alkstore_claim(outbox, worker_id) VALUES ('{}', 'w')",
    }[engine]
    clock.hide()
    queues = [kind(name) for name in NAMES for kind in (store.queue, store.outbox)]
    for queue in queues:
        queue.enqueue(1)
        queue.enqueue(2)
        queue.set_limit(concurrency=600, rate=1, per_s=60)
    clock.advance(301)
    for name in NAMES:
        assert store.queue(name).claim_one("w")
        execute(store, claim_outbox.format(name.replace("'", "''")))
    assert command("doctor")[0] == 0
    remedies = findings(command, "held by limit")
    assert len(remedies) == len(queues)
    for remedy in remedies.values():
        assert remedy.isprintable()
        execute(store, remedy)
    assert {queue.get_limit() for queue in queues} == {(600, 1, 60)}
    for remedy in remedies.values():
        execute(store, behind(remedy.replace(";  -- b", "", 1)))
    assert {queue.get_limit() for queue in queues} == {(1000, 2, 60)}
