"""A declaration evaluates annotations, but leaves those with a lazy import to the first use."""

import subprocess
import sys
from datetime import datetime
from importlib import import_module
from unittest import mock

import pytest

from alkstore.testing import drain

ORDERS = """
from dataclasses import dataclass
import lazy_jobs

lazy_jobs.seen.append("loaded")

@dataclass
class Order:
    id: int
"""
JOBS = """
import contextlib, dataclasses, functools, typing
from datetime import datetime
from alkstore.tasks import App
lazy import lazy_missing, lazy_orders
lazy from lazy_orders import Order

app, seen = App(":memory:"), []
app.history(keep_s=60)
declare = app.task(name="ship", unique_key="{order!s}")

def logged(function):
    return functools.wraps(function)(lambda *args: function(*args))
"""
BODY = ": seen.append(order)\n"
SHIP = f"def ship(order: Order){BODY}"
METHOD = f"class Shop:\n def __call__(self, order: Order){BODY}"
DECLARATIONS = {
    "function": f"@declare\n{SHIP}",
    "module": f"@declare\ndef ship(order: lazy_orders.Order | None){BODY}",
    "quoted": f"@declare\ndef ship(order: 'Order'){BODY}",
    "alias": f"type Some[T] = T | Order\n@declare\ndef ship(order: Some[None]){BODY}",
    "attribute": f"import lazy_jobs\n@declare\ndef ship(order: lazy_jobs.Order){BODY}",
    "decorated": f"@declare\n@logged\n{SHIP}",
    "partial": f"def send(_, order: Order){BODY}ship = declare(functools.partial(send, 1))",
    "method": f"{METHOD}ship = declare(Shop().__call__)",
    "object": f"{METHOD}ship = declare(Shop())",
    "static": f"class Shop:\n @declare\n {SHIP}ship = Shop.ship",
    "periodic": f"@app.task(schedule='@every 1h')\ndef ship(order: Order | None = None){BODY}",
    "hook": f"@declare\n{SHIP}@app.on_dead\ndef report(dead: Order): ...",
    "lifespan": f"@declare\n{SHIP}@app.lifespan\ndef lifespan(app: Order): yield",
    "result": f"@app.task(keep_result=True)\ndef ship(order: Order) -> Order | None{BODY}",
    "not installed": f"@declare\ndef ship(order: Order) -> lazy_missing.Frame{BODY}",
}


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Return a function that imports one of two modules which import each other."""

    def load(declaration, first="lazy_jobs"):
        (tmp_path / "lazy_orders.py").write_text(ORDERS)
        (tmp_path / "lazy_jobs.py").write_text(JOBS + declaration)
        monkeypatch.syspath_prepend(tmp_path)
        import_module(first)
        return sys.modules["lazy_jobs"]

    yield load
    sys.modules.pop("lazy_orders", None)
    sys.modules.pop("lazy_jobs").app.close()


@pytest.mark.parametrize("form", DECLARATIONS)
def test_a_declaration_runs_no_lazy_import(load, form):
    jobs = load(DECLARATIONS[form])
    assert jobs.seen == []
    order = import_module("lazy_orders").Order(7)
    jobs.ship.enqueue(order)
    drain(jobs.app)
    assert jobs.seen == ["loaded", order]


def test_the_other_module_of_a_cycle_can_be_imported_first(load):
    assert load(DECLARATIONS["function"], first="lazy_orders").seen == ["loaded"]


@pytest.mark.parametrize("form", ["function", "quoted"])
def test_a_worker_runs_the_import_when_it_starts(load, form):
    jobs = load(DECLARATIONS[form])
    worker = jobs.app.worker(burst=True)
    assert jobs.seen == ["loaded"]
    jobs.app.store.queue("default").enqueue({"task": "ship", "args": [{"id": 7}]})
    worker.run()
    assert jobs.seen == ["loaded", jobs.Order(7)]


@pytest.mark.parametrize("annotation", ["Order", "'Order'"])
def test_a_field_can_name_a_lazy_import(load, annotation):
    parcel = f"@dataclasses.dataclass\nclass Parcel:\n 'A parcel.'\n order: {annotation}\n"
    jobs = load(f"{parcel}@declare\ndef ship(order: Parcel){BODY}")
    value = jobs.Parcel(import_module("lazy_orders").Order(7))
    jobs.ship.enqueue(value)
    drain(jobs.app)
    assert jobs.seen == ["loaded", value]


def test_a_parameter_from_a_missing_module_fails_at_first_use(load):
    jobs = load(f"@declare\ndef ship(order: lazy_missing.Frame){BODY}")
    for use in (lambda: jobs.ship.enqueue(1), jobs.app.worker):
        with pytest.raises(ImportError, match="lazy_missing"):
            use()


@pytest.mark.parametrize(
    "head",
    [
        "@dataclasses.dataclass\nclass Parcel",
        "class Parcel(typing.TypedDict)",
        "class Parcel(typing.NamedTuple)",
    ],
)
def test_a_declaration_runs_no_lazy_import_of_another_module(load, head):
    jobs = load(f"{head}:\n orders: list['Order']\n")

    def ship(parcels: list[jobs.Parcel]): ...

    task = jobs.app.task(name="ship")(ship)
    assert jobs.seen == []
    task.enqueue([])
    assert jobs.seen == ["loaded"]


def test_a_declaration_runs_no_lazy_import_of_a_submodule(load, tmp_path):
    (tmp_path / "lazy_shop").mkdir()
    (tmp_path / "lazy_shop/orders.py").write_text(ORDERS)
    imports = "lazy import lazy_shop.orders\nlazy_shop.__name__\n"
    jobs = load(f"{imports}@declare\ndef ship(order: lazy_shop.orders.Order){BODY}")
    assert jobs.seen == []
    jobs.app.worker()
    assert jobs.seen == ["loaded"]


REMINDERS = """
@dataclasses.dataclass
class Reminder:
    at: "datetime"

@app.task(keep_result=True)
def remind(later: "Later | None", at: datetime, reminder: Reminder) -> "datetime":
    return max(at, reminder.at)

@dataclasses.dataclass
class Later: ...
"""


def test_a_test_can_replace_a_name_that_annotations_use(load):
    jobs, at = load(REMINDERS), datetime(2030, 1, 1)
    with mock.patch("lazy_jobs.datetime"):
        job_id = jobs.remind.enqueue(None, at, jobs.Reminder(at))
        drain(jobs.app)
        assert jobs.remind.get_status(job_id).result == at
    assert jobs.seen == []


FROZEN_IMPORT = """
import datetime, unittest.mock, alkstore.testing

with unittest.mock.patch("datetime.date", type("FakeDate", (datetime.date,), {})):
    from pydantic import TypeAdapter
TypeAdapter(datetime.date)
"""


@pytest.mark.slow
def test_pydantic_still_knows_dates_after_a_test_that_replaced_them():
    done = subprocess.run([sys.executable, "-c", FROZEN_IMPORT], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
