"""Fuzzes the SQL interface: invalid input must raise an expected error and change nothing."""

import os
from collections.abc import Iterator
from contextlib import closing
from random import Random

import psycopg
import pytest

from alkstore._engines.installers import installer
from tests.model.drivers import Postgres, Sqlite
from tests.model.fuzzer import Fuzzer, PostgresFuzzer, SqliteFuzzer, prepare

pytestmark = pytest.mark.slow

INPUTS = int(os.environ.get("INPUTS", "2000"))


def postgres(url: str, sql: str) -> Postgres:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(sql.encode())
    driver = Postgres(url)
    driver.script(driver.FROZEN_CLOCK)
    prepare(driver)
    return driver


def sqlite(sql: str) -> Sqlite:
    driver = Sqlite(":memory:")
    driver.connection.text_factory = lambda text: text.decode("utf-8", "surrogateescape")
    driver.script(sql)
    driver.script(driver.FROZEN_CLOCK)
    prepare(driver)
    return driver


def problems(fuzzer: Fuzzer, seed: str | None, inputs: int = INPUTS) -> Iterator[str]:
    rng = Random(seed)
    return (text for _ in range(inputs) if (text := fuzzer.fuzz_once(rng)))


def check(fuzzer: Fuzzer) -> None:
    """Run the fuzzer. It is deterministic unless INPUTS is set."""
    failures = list(problems(fuzzer, None if "INPUTS" in os.environ else "the same"))
    print(f"{INPUTS} inputs on {fuzzer.name}: {dict(fuzzer.outcomes)}")
    assert not failures, "\n".join([f"{len(failures)} of {INPUTS}:", *failures[:50]])
    assert {"AK001", "AK002", "AK003", "AK004", "accepted"} <= fuzzer.outcomes.keys()


def test_postgres(empty_pg_url: str) -> None:
    with closing(postgres(empty_pg_url, installer("postgres"))) as driver:
        fuzzer = PostgresFuzzer(driver)
        check(fuzzer)
        assert fuzzer.outcomes["native"] > 0


def test_sqlite() -> None:
    with closing(sqlite(installer("sqlite"))) as driver:
        check(SqliteFuzzer(driver))


def test_a_type_error_of_sqlite_itself_changes_nothing() -> None:
    """Only an enqueue with a job_id can cause one, which a run over all calls may never draw."""
    with closing(sqlite(installer("sqlite"))) as driver:
        fuzzer = SqliteFuzzer(driver)
        fuzzer.calls = {"enqueue": ("queue", "payload", "job_id")}
        assert list(problems(fuzzer, "the same", 100)) == []
        assert fuzzer.outcomes["native"] > 0


def test_a_missing_check_on_postgres_is_found(empty_pg_url: str) -> None:
    sql = mutate(installer("postgres"), "value NOT BETWEEN minimum AND 2147483647", "false")
    with closing(postgres(empty_pg_url, sql)) as driver:
        assert detects("has max_attempts 4294967297", PostgresFuzzer(driver), "enqueue")


@pytest.mark.parametrize(
    ("call", "original", "mutated", "expected"),
    [
        (
            "fail",
            "AS TEXT), 1, 65536), 'failed')",
            "AS BLOB), 1, 9), '')",
            "has last_error b'",
        ),
        (
            "enqueue",
            "RAISE(ABORT, 'AK001 invalid_name: queue must be",
            "RAISE(FAIL, 'AK001 ",
            "unexpected change",
        ),
    ],
)
def test_a_missing_check_on_sqlite_is_found(
    call: str, original: str, mutated: str, expected: str
) -> None:
    with closing(sqlite(mutate(installer("sqlite"), original, mutated))) as driver:
        assert detects(expected, SqliteFuzzer(driver), call)


def detects(expected: str, fuzzer: Fuzzer, call: str) -> bool:
    fuzzer.calls = {call: fuzzer.calls[call]}
    return any(expected in text for text in problems(fuzzer, "the same", 30_000))


def mutate(sql: str, original: str, mutated: str) -> str:
    assert sql.count(original) == 1, "the mutation no longer matches the SQL"
    return sql.replace(original, mutated)
