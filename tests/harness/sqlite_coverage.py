"""Measures which trigger statements and RAISE(ABORT) errors the SQLite SQL suite reaches.

    python -m tests.harness.sqlite_coverage

SQLite's trace reports each statement of a trigger with the same text that EXPLAIN shows. The check
fails if a statement or error is neither reached nor listed in EXEMPTIONS.
"""

import re
import sys
from collections.abc import Iterable
from contextlib import closing
from typing import Any

import apsw

from alkstore._engines.installers import compose
from tests.harness.sqlite_tap import CLOCK, ROOT, Case, apsw_driver, load, suite
from tools.lint.sqlite import statement

# Maps (trigger, statement or error message) to the reason why the suite cannot reach it.
EXEMPTIONS: dict[tuple[str, str], str] = {}

TRIGGER = "-- TRIGGER "
RAISE_ABORT = re.compile(r"RAISE\(ABORT, '((?:[^']|'')*)'\)")


def bodies(connection: Any) -> dict[str, list[str]]:
    """The statements of each trigger, as SQLite traces them."""
    triggers = connection.execute(
        "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger'"
    ).fetchall()
    found: dict[str, list[str]] = {name: [] for _, name, *_ in triggers}
    for kind, name, table, sql in triggers:
        body: list[str] = []
        firing_sql = statement(connection, kind, name, table, sql)
        for _, opcode, _, _, _, text, *_ in connection.execute(f"EXPLAIN {firing_sql}"):
            if opcode == "Init":  # starts the outer statement or a trigger's program
                body = found[name] if text == TRIGGER + name else []
            elif opcode == "Trace":
                body.append(text.removeprefix("-- "))
    return found


class Tracer:
    """A trace callback that tracks which statement of which trigger is running."""

    def __init__(self, bodies: dict[str, list[str]]) -> None:
        self.bodies = bodies
        self.ran: set[tuple[str, str]] = set()
        # The active nested triggers, each with the number of its statements that have started.
        self.stack: list[tuple[str, int]] = []

    def __call__(self, event: dict[str, Any]) -> None:
        sql = event["sql"]
        if not event["trigger"]:
            self.stack = []
        elif sql.startswith("TRIGGER "):
            self.stack.append((sql.removeprefix("TRIGGER "), 0))
        else:
            self.begin(sql)

    def begin(self, sql: str) -> None:
        while self.stack:
            name, started = self.stack.pop()
            if self.bodies.get(name, [])[started : started + 1] == [sql]:
                self.stack.append((name, started + 1))
                self.ran.add((name, sql))
                return
            # That trigger has ended, or RAISE(IGNORE) left it.

    def record_error(self, message: str) -> None:
        """Record that the current statement raised this error."""
        if self.stack:
            self.ran.add((self.stack[-1][0], message))


Item = tuple[str, str]  # a trigger's name, and one of its statements or error messages


def measure(setup: str, tests: Iterable[Case]) -> tuple[list[Item], list[Item], set[Item]]:
    """Return the triggers' statements, their errors, and the items that the tests reached."""
    driver = apsw_driver()
    with closing(driver.open(setup)) as template:
        tracer = Tracer(bodies(template))
        for test in tests:
            with closing(driver.copy(template, "", ":memory:")) as connection:
                connection.trace_v2(apsw.SQLITE_TRACE_STMT, tracer)
                for step in test.steps:
                    if message := driver.run(connection, step.sql).error:
                        tracer.record_error(message)
    statements = [(name, text) for name, body in tracer.bodies.items() for text in body]
    errors = [
        (name, message.replace("''", "'"))
        for name, text in statements
        for message in RAISE_ABORT.findall(text)
    ]
    return statements, errors, tracer.ran


def report(label: str, items: list[Item], ran: set[Item]) -> bool:
    gaps = [item for item in items if item not in ran]
    percent = 100 * (len(items) - len(gaps)) / len(items)
    print(f"{percent:.1f} % of {len(items)} {label}")
    for name, text in gaps:
        print(f"  {name}: {text}\n    {EXEMPTIONS.get((name, text), 'not listed in EXEMPTIONS')}")
    return all(gap in EXEMPTIONS for gap in gaps)


def main() -> int:
    setup = compose("sqlite", ROOT / "sql") + CLOCK.read_text()
    statements, errors, ran = measure(setup, (test for _, test in load(suite())))
    statements_complete = report("trigger statements are covered", statements, ran)
    errors_complete = report("trigger errors are covered", errors, ran)
    stale = [item for item in EXEMPTIONS if item in ran or item not in {*statements, *errors}]
    for name, text in stale:
        print(f"stale entry in EXEMPTIONS: {name}: {text}")
    return 0 if statements_complete and errors_complete and not stale else 1


if __name__ == "__main__":
    sys.exit(main())
