"""Runs the SQLite tests that reach a mutant's trigger or view."""

import sys
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import apsw

from alkstore._engines.installers import compose
from tests.harness import sqlite_coverage, sqlite_tap
from tools.mutants.mutations import SQL, Mutant, code_of
from tools.mutants.reach import cached_reach

DRIVER = sqlite_tap.apsw_driver()


class Tester:
    def __init__(self, setup: str, template: Any, files: Iterable[Path]) -> None:
        self.template = template
        self.bodies = sqlite_coverage.bodies(template)
        self.tests = [
            (file, test, cached_reach(setup + _text(test), partial(self._trace, test)))
            for file, test in sqlite_tap.load(files)
        ]

    def _trace(self, test: sqlite_tap.Case) -> set[str]:
        """Return the views and triggers that a test compiles, and the bodies that it runs."""
        compiled = set()

        def authorize(_action: int, *names: str | None) -> int:
            compiled.update(names)
            return apsw.SQLITE_OK

        tracer = sqlite_coverage.Tracer(self.bodies)
        connection = DRIVER.copy(self.template, "", ":memory:")
        connection.set_authorizer(authorize)
        connection.trace_v2(apsw.SQLITE_TRACE_STMT, tracer)
        if sqlite_tap.first_failure(test, sqlite_tap.run(DRIVER, test.steps, connection)):
            sys.exit(f"{test.title} fails without a mutant")
        return (compiled - {None}) | {f"{trigger} body" for trigger, _ in tracer.ran}

    def first_failure(self, mutant: Mutant) -> str | None:
        """Return the title of a test that fails with the mutant."""
        is_in_body = "BEGIN" in code_of(mutant.definition)[: mutant.offset]
        part = f"{mutant.name} body" if is_in_body else mutant.name
        tests = [(file, test, reach) for file, test, reach in self.tests if part in reach.parts]
        tests.sort(key=lambda test: (mutant.distance(test[0]), test[2].seconds))
        with closing(DRIVER.copy(self.template, "", ":memory:")) as mutated:
            # Recreating the object would drop a view's triggers, or change the order of triggers.
            mutated.execute("PRAGMA writable_schema = ON")
            update = "UPDATE sqlite_schema SET sql = ? WHERE name = ?"
            mutated.execute(update, (mutant.sql.replace("IF NOT EXISTS ", "", 1), mutant.name))
            for _, test, reach in tests:
                connection = DRIVER.copy(mutated, "", ":memory:")
                outcomes = sqlite_tap.run(DRIVER, test.steps, connection, reach.deadline_s)
                if sqlite_tap.first_failure(test, outcomes):
                    return test.title
        return None


def _text(test: sqlite_tap.Case) -> str:
    return repr([(step.sql, step.rows, step.error) for step in test.steps])


@contextmanager
def open_tester(files: Iterable[Path] = ()) -> Iterator[Tester]:
    files = files or [file for file in sqlite_tap.suite() if file.name != "large_payloads.sql"]
    setup = compose("sqlite", SQL) + sqlite_tap.CLOCK.read_text()
    with closing(DRIVER.open(setup)) as template:
        yield Tester(setup, template, files)
