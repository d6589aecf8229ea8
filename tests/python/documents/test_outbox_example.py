"""examples/outbox.py delivers exactly the committed messages, and duplicates can be detected."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg
import pytest

import alkstore
from examples.outbox import Receiver, Shop

pytestmark = pytest.mark.slow

SCRIPT = Path(__file__).parents[3] / "examples" / "outbox.py"


class Witness(Receiver):
    """A receiver that records every delivery before it checks for duplicates."""

    def __init__(self) -> None:
        super().__init__()
        self.arrived: list[tuple[str, int]] = []

    def accept(self, key: str, order: int) -> None:
        self.arrived.append((key, order))
        super().accept(key, order)


@pytest.fixture
def witness() -> Witness:
    return Witness()


@pytest.fixture
def shop(target: str, witness: Witness) -> Iterator[Shop]:
    with closing(Shop(target, witness, alkstore.StopToken())) as shop:
        yield shop


def test_exactly_the_committed_messages_are_delivered(
    shop: Shop, witness: Witness, capsys: pytest.CaptureFixture[str]
) -> None:
    shop.run(kills=2)
    with shop.store.transaction() as tx:
        rows = tx.connection.execute(f"SELECT number FROM {shop.name}").fetchall()
    committed = [number for (number,) in rows]
    every = len(committed) + len(shop.rolled_back)
    assert shop.rolled_back == list(range(4, every + 1, 4))
    assert sorted(committed + shop.rolled_back) == list(range(1, every + 1))

    # The receiver deduplicates by message ID, although many orders arrived more than once.
    key_by_id = {key.rpartition("-")[0]: key for key, _ in witness.arrived}  # without created_at
    order_by_key = {
        key_by_id[f'"{shop.name}-{message}']: n
        for message, n in zip(shop.messages, sorted(committed), strict=True)
    }
    assert set(witness.arrived) == set(order_by_key.items())
    assert witness.accepted == order_by_key
    assert len(witness.arrived) > len(committed)

    assert [shop.outbox.get_job(message) for message in shop.messages] == [None] * len(committed)
    assert shop.report() == 0
    assert capsys.readouterr().out == "".join(
        [
            "Killed worker 1 of 2\n",
            "Restarting the server after an outage\n",
            "Killed worker 2 of 2\n",
            f"Orders committed        {len(committed):,}\n",
            f"Orders rolled back      {len(shop.rolled_back):,}\n",
            f"Requests                {witness.requests:,}\n",
            f"Orders accepted         {len(committed):,}\n",
            "Accepted in error       0\n",
            f"Duplicates ignored      {len(witness.arrived) - len(committed):,}\n",
            "Workers killed          2\n",
            "Problems                0\n",
        ]
    )


# -- problems that the report detects --------------------------------------------------------------


class EnoughAfter(alkstore.StopToken):
    def __init__(self, times: int) -> None:
        super().__init__()
        self.left = times

    def wait(self, timeout_s: float | None = None) -> bool:
        self.left -= 1
        return self.left == 0


@pytest.fixture
def finished(shop: Shop) -> Shop:
    """Orders 1 to 7, of which 4 is rolled back. The others are delivered without a worker."""
    shop.write_orders(EnoughAfter(7))
    for message, order in zip(shop.messages, (1, 2, 3, 5, 6, 7), strict=True):
        shop.receiver.accept(str(message), order)
        assert shop.outbox.cancel(message)
    assert shop.report() == 0
    return shop


def lose(shop: Shop) -> None:
    shop.receiver.accepted = {k: n for k, n in shop.receiver.accepted.items() if n != 5}


def invent(shop: Shop) -> None:
    shop.receiver.accept("99", 4)


def double(shop: Shop) -> None:
    shop.receiver.accept("99", 5)


def leave(shop: Shop) -> None:
    shop.messages.append(shop.outbox.enqueue({"order": 5}))


@pytest.mark.parametrize(
    ("tamper", "problem"),
    [
        (lose, r"order 5 was never accepted"),
        (invent, r"order 4 was accepted but never committed"),
        (double, r"order 5 was accepted 2 times"),
        (leave, r"message \d+ is still pending"),
    ],
)
def test_the_report_names_each_problem(
    finished: Shop, tamper: Any, problem: str, capsys: pytest.CaptureFixture[str]
) -> None:
    tamper(finished)
    assert finished.report() == 1
    assert re.search(rf"^Problems                1\n  {problem}\n\Z", capsys.readouterr().out, re.M)


# -- as a program ---------------------------------------------------------------------------------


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
            assert connection.execute("SELECT * FROM alkstore.jobs").fetchall() == []
            tables = "SELECT * FROM pg_tables WHERE tablename LIKE 'alkstore_orders%'"
            assert connection.execute(tables).fetchall() == []


@pytest.mark.parametrize("kills", ["2"])
def test_the_script_succeeds_and_cleans_up(program: subprocess.Popen[str]) -> None:
    output, error = program.communicate(timeout=300)
    assert (program.returncode, error) == (0, "")
    assert output.endswith("Workers killed          2\nProblems                0\n")


@pytest.mark.parametrize("kills", ["100"])  # enough to be still running when the signal arrives
def test_ctrl_c_prints_one_line_and_cleans_up(program: subprocess.Popen[str]) -> None:
    assert program.stdout
    assert program.stdout.readline() == "Killed worker 1 of 100\n"
    os.killpg(program.pid, signal.SIGINT)  # to the whole process group, as a terminal does
    _, error = program.communicate(timeout=60)
    assert (program.returncode, error) == (130, "outbox: interrupted\n")
