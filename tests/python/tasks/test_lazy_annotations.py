"""A declaration runs no lazy import that an annotation names. The first enqueue does."""

import sys
from importlib import import_module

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
import contextlib, dataclasses, functools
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
