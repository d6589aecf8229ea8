"""The doctor command's output and exit status. The checks themselves are tested in tests/sql."""

import pytest

import alkstore
from alkstore import web
from alkstore._ops import views
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.clock import Clock
from tests.python.helpers.commands import Command, objects
from tests.python.helpers.html import client
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.workers import execute


def test_doctor_succeeds_without_findings(command: Command, clock: Clock) -> None:
    clock.hide()
    assert command("doctor") == (0, "all is well\n", "")
    assert command("doctor", "--json") == (0, "", "")


@pytest.mark.slow
def test_doctor_prints_findings_with_working_remedies(
    command: Command, store: alkstore.Store, engine: str, clock: Clock
) -> None:
    clock.hide()
    check_in(store, "w", "late", 1)
    store.queue("late").enqueue(1)
    store.queue("emails").enqueue(1, expires_s=10)
    clock.advance(180)
    sweep = {
        "sqlite": "INSERT INTO alkstore_sweep_expired(queue) VALUES ('emails');",
        "postgres": "SELECT * FROM alkstore.sweep_expired('emails');",
    }[engine]
    assert command("doctor") == (
        1,
        """\
CRITICAL  No worker: late
  3 minutes behind, and has no worker: 1 job is ready to run
  Start the queue's worker, in any language. For a shell command:  alkstore work late --exec …

WARNING  Expired jobs not cleaned up: emails  [unswept]
  1 expired job has not been moved to the dead-letter queue
  Run this now, and then regularly:  alkstore sweep emails
""",
        "alkstore: critical problems found: 1 of 2\n",
    )
    status, output, error = command("doctor", "--json")
    assert (status, error) == (1, "alkstore: critical problems found: 1 of 2\n")
    assert objects(output)[1] == {
        "severity": "warning",
        "finding": "unswept",
        "subject": "emails",
        "detail": "1 expired job has not been moved to the dead-letter queue",
        "remedy": sweep,
    }
    job = store.queue("late").claim_one("w")
    assert job is not None
    assert job.ack()
    status, output, error = command("doctor")
    assert (status, error) == (0, "")
    execute(store, sweep)
    assert command("doctor")[1].startswith("WARNING  Dead jobs: emails  [dead letters]\n")


@on_sqlite
def test_the_comment_of_a_remedy_gets_its_own_line(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    """Text in a name that looks like a comment does not split the statement."""
    clock.hide()
    for name in ("a", "b;  -- c"):
        check_in(store, name, "q", 0)
    lines = command("doctor")[1].splitlines()
    assert lines[2].startswith("  SELECT ")
    assert lines[2].endswith(" WHERE worker_id = 'a';")
    assert lines[3].startswith("  -- read the log ")
    assert lines[4:6] == ["", "CRITICAL  Stuck worker: b;  -- c"]
    assert lines[7].endswith(" WHERE worker_id = 'b;  -- c';")
    assert lines[8].startswith("  -- read the log ")


@pytest.mark.slow
def test_a_remedy_keeps_characters_that_python_considers_unprintable(
    command: Command, store: alkstore.Store, clock: Clock, target: str
) -> None:
    """An example is a character that is newer than Python's Unicode tables."""
    clock.hide()
    for name in ("a\ue000\u3000b", "c\ue000"):
        check_in(store, name, "q", 0)
    first, second = objects(command("doctor", "--json")[1])
    assert "\ue000" in second["remedy"]
    for finding in (first, second):
        remedy = finding["remedy"].partition("  -- ")[0]
        assert remedy in command("doctor")[1]
        assert remedy in client(web.app(target, behind_login=True)).get("/").text.replace(
            "&#39;", "'"
        )


@on_sqlite
def test_control_characters_are_escaped(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    store.queue("a\x1b[2J\u202e\n").enqueue(1, expires_s=1)
    clock.advance(100)
    _, output, _ = command("doctor")
    assert ": a\\x1b[2J\\u202e\\n  [unswept]\n" in output
    assert output.replace("\n", "").isprintable()


@pytest.mark.slow
def test_an_older_package_is_a_notice(
    command: Command, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock.hide()
    schema = views.SCHEMA_VERSION
    monkeypatch.setattr(views, "SCHEMA_VERSION", "0.0.1")
    assert command("doctor") == (
        0,
        f"""\
NOTICE  Outdated package: 0.0.1  [old package]
  the schema is version {schema}, but the package is 0.0.1
  -- Upgrade the alkstore Python package.
""",
        "",
    )
