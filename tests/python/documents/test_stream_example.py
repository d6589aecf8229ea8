"""examples/stream.py applies each order once even if processes are killed, and reports faults."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

import alkstore
from examples.stream import CUSTOMERS, Shop
from tests.python.helpers.workers import execute

pytestmark = pytest.mark.slow

SCRIPT = Path(__file__).parents[3] / "examples" / "stream.py"


@pytest.fixture
def shop(target: str) -> Iterator[Shop]:
    with closing(Shop(target, alkstore.StopToken())) as shop:
        yield shop


def test_the_totals_match_the_committed_orders(
    shop: Shop, capsys: pytest.CaptureFixture[str]
) -> None:
    shop.run(kills=4)
    orders = execute(shop.store, f"SELECT customer, amount FROM {shop.name}")
    due = [0] * CUSTOMERS
    for customer, amount in orders:
        due[customer] += amount
    sums = execute(shop.store, f"SELECT amount FROM {shop.name}_total ORDER BY customer")
    assert [amount for (amount,) in sums] == due
    assert shop.report() == 0
    assert capsys.readouterr().out == "".join(
        [
            *(f"Killed reader {number} of 4\n" for number in range(1, 5)),
            f"Orders committed    {len(orders):,}\n",
            f"Orders rolled back  {shop.rolled_back:,}\n",
            f"Email jobs          {len(orders):,}\n",
            "Readers killed      4\n",
            "Problems            0\n",
        ]
    )


def order(shop: Shop, number: int) -> None:
    """Insert an order and apply its effects directly, without a reader."""
    execute(shop.store, f"INSERT INTO {shop.name} VALUES ({number}, 1, 10)")
    execute(shop.store, f"UPDATE {shop.name}_total SET amount = amount + 10 WHERE customer = 1")
    shop.store.queue(shop.name).enqueue({"number": number})


def miscount(shop: Shop) -> None:
    execute(shop.store, f"UPDATE {shop.name}_total SET amount = 11 WHERE customer = 1")


def repeat(shop: Shop) -> None:
    shop.store.queue(shop.name).enqueue({"number": 7})


def invent(shop: Shop) -> None:
    shop.store.queue(shop.name).enqueue({"number": 8})


def lose(shop: Shop) -> None:
    shop.drain_emails()


@pytest.mark.parametrize(
    ("tamper", "problem"),
    [
        (miscount, "the total of customer 1 is 11, expected 10"),
        (repeat, "order 7 has 2 email jobs"),
        (invent, "order 8 has 1 email jobs"),
        (lose, "order 7 has 0 email jobs"),
    ],
)
def test_the_report_names_each_problem(
    shop: Shop, tamper: Callable[[Shop], None], problem: str, capsys: pytest.CaptureFixture[str]
) -> None:
    order(shop, 7)
    tamper(shop)
    assert shop.report() == 1
    assert re.search(rf"^Problems            1\n  {problem}\n\Z", capsys.readouterr().out, re.M)


@pytest.fixture
def program(
    engine: str, kills: str, request: pytest.FixtureRequest, tmp_path: Path
) -> Iterator[subprocess.Popen[str]]:
    # The database is empty, because the example installs alkstore.
    url = request.getfixturevalue("empty_pg_url") if engine == "postgres" else ""
    (tmp_path / "scratch").mkdir()
    with subprocess.Popen(
        [sys.executable, SCRIPT, "--kills", kills],
        env=os.environ | {"TMPDIR": str(tmp_path / "scratch"), "ALKSTORE_URL": url},
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        start_new_session=True,
    ) as process:
        yield process
    assert list((tmp_path / "scratch").iterdir()) == []
    if url:
        with psycopg.connect(url) as connection:
            for view in ("jobs", "streams", "consumers"):
                rows = connection.execute(f"SELECT * FROM alkstore.{view}".encode()).fetchall()
                assert rows == []
            tables = "SELECT * FROM pg_tables WHERE tablename LIKE 'alkstore_orders%'"
            assert connection.execute(tables).fetchall() == []


@pytest.mark.parametrize("kills", ["2"])
def test_the_script_succeeds_and_cleans_up(program: subprocess.Popen[str]) -> None:
    output, error = program.communicate(timeout=300)
    assert (program.returncode, error) == (0, "")
    assert output.endswith("Readers killed      2\nProblems            0\n")


@pytest.mark.parametrize("kills", ["100"])  # enough to be still running when the signal arrives
def test_ctrl_c_prints_one_line_and_cleans_up(program: subprocess.Popen[str]) -> None:
    assert program.stdout
    assert program.stdout.readline() == "Killed reader 1 of 100\n"
    os.killpg(program.pid, signal.SIGINT)  # to the whole process group, as a terminal does
    _, error = program.communicate(timeout=60)
    assert (program.returncode, error) == (130, "stream: interrupted\n")
