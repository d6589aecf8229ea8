"""Import paths and arguments of earlier releases behave as they did.

compatibility/test_public_surface.py checks that they exist.
"""

from __future__ import annotations

import subprocess
import sys
from dataclasses import astuple, replace

import pytest

import alkstore

IMPORTS_OF_THE_CLI = [
    "from alkstore.cli import main as run",
    "import alkstore.cli; run = alkstore.cli.main",
    "from alkstore.cli.main import main as run",
    "import alkstore.cli.main; run = alkstore.cli.main.main",
    "from alkstore.cli import main; run = main.main",
]


@pytest.fixture
def store(sqlite_path):
    with alkstore.open(sqlite_path) as store:
        yield store


def python(*lines):
    return subprocess.check_output([sys.executable, "-c", "\n".join(lines)], text=True)


@pytest.mark.parametrize("step", [1, -1])
def test_the_cli_can_be_imported_in_every_way_and_order(step, sqlite_path):
    check = (
        f"print(type(run).__name__, run(['jobs', 'q', '--json', '--url', {str(sqlite_path)!r}]))"
    )
    alkstore.install(sqlite_path)
    output = python(*(f"{line}; {check}" for line in IMPORTS_OF_THE_CLI[::step]))
    assert output == "function 0\n" * len(IMPORTS_OF_THE_CLI)


def test_the_types_module_is_loaded_on_first_use():
    output = python(
        "import sys, alkstore",
        "print({'alkstore.types', 'alkstore.cli'} & sys.modules.keys())",
        "print(alkstore.types.JobHandle is alkstore.JobHandle)",
    )
    assert output == "set()\nTrue\n"


def test_worker_store_can_be_read_and_assigned(store):
    worker = alkstore.Worker(store, {"q": print})
    assert worker.store is store
    with alkstore.open(":memory:") as other:
        worker.store = other
        assert worker.store is other


def test_a_record_with_the_fields_of_0_1_0_equals_the_stored_job(store):
    queue = store.queue("q")
    stored = queue.get_job(queue.enqueue(1))
    expected = alkstore.JobRecord(*astuple(stored)[:20])
    assert stored == expected
    assert expected in {stored}
    assert stored != replace(expected, priority=1)
    assert stored != replace(stored, condition="expired")


def test_a_lock_takes_its_store_under_either_name(store):
    for keyword in ("calls", "store"):
        lock = alkstore.Lock(**{keyword: store}, name="l", ttl_s=60)
        assert (lock.name, lock.held) == ("l", False)
    with pytest.raises(TypeError, match="requires the argument 'store'"):
        alkstore.Lock(name="l", ttl_s=60)
    with pytest.raises(alkstore.InvalidOption):
        alkstore.Lock(store, "l")
