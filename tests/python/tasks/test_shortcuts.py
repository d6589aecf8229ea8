"""The shortcuts and caches of the tasks layer give the same results as the general path."""

import enum
import json
import math
import sys
from contextlib import contextmanager, nullcontext
from decimal import Decimal
from itertools import permutations
from typing import Annotated, Any, Literal, Optional
from uuid import UUID

import pytest
from pydantic import BaseModel, Field, StrictInt

from alkstore import InvalidPayload
from alkstore.tasks import App, arguments, current_job
from alkstore.tasks.arguments import Parameters, difference
from alkstore.testing import drain, enqueued

ID = UUID("12345678-1234-5678-1234-567812345678")


class Size(enum.IntEnum):
    SMALL = 1


class Kind(enum.StrEnum):
    BOOK = "book"


class Item(BaseModel):
    price: Decimal
    weight: float = 0.0


def subclassed(value, *args):
    return type("Subclass", (type(value),), {})(*args or [value])


SCALARS = (str, int, float, bool, UUID)
ANNOTATIONS = [
    *(Any, None, *SCALARS, *(each | None for each in SCALARS)),
    *(first | second for first, second in permutations(SCALARS, 2)),
    Optional[int],  # noqa: UP045
    bool | float | int | str | None,
    *(int | Decimal, str | bytes, Kind | str, Size, Literal[1, "a"], StrictInt),
    *(Annotated[int, Field(gt=0)], Annotated[str, Field(max_length=1)] | None),
    *(Decimal, list[float], list[Decimal], dict[str, Any], Item),
]
VALUES = [
    *(None, True, False, 0, 1, -1, 2**53, -(2**53), 2**53 + 1, 2**63, -(2**63) - 1, 2**64 - 1),
    *(2**64, 10**400),
    *(0.0, -0.0, 1.0, 0.1, 1 / 3, 1e15, 1e16, 1e22, 1e23, 1e-7, 5e-324, 2.2250738585072011e-308),
    *(sys.float_info.max, math.inf, -math.inf, math.nan),
    *("", "a", " a ", "1", "1.5", "true", "null", "NaN", "book", str(ID), ID.hex, "a" * 5000),
    *("\0", '"\\\n\x7f', "ü😀", "\u2028\ufeff\uffff", "\ud800", "a\udfff", "\ud83d\ude00"),
    *(ID, UUID(int=0), UUID(int=2**128 - 1), subclassed(ID, ID.hex)),
    *(subclassed(1), subclassed(1.5), subclassed("a"), Size.SMALL, Kind.BOOK),
    *(b"a", Decimal("1.5"), [], [1.5], (1,), {"a": None}),
]
# Other producers can write numbers that Python does not.
NUMBERS = ["-0", "1.0", "1.50", "1E2", "0.10000000000000001", "1e999", "1e-999", "9" * 30 + ".5"]
TEXTS = [
    *(json.dumps(value, default=str) for value in VALUES),
    *(form % n for n in NUMBERS for form in ("%s", "[%s]", '{"price": %s, "weight": 1.10}')),
]


def parameters_of(annotation):
    def function(value): ...

    function.__annotations__ = {"value": annotation}
    return Parameters("task", function, {})


def outcome(function, *args):
    try:
        [value], _ = function(*args)
    except (InvalidPayload, ValueError) as error:  # Python cannot print the largest int
        return type(error), str(error)
    return type(value), repr(value)


@pytest.mark.parametrize("annotation", ANNOTATIONS, ids=str)
def test_shortcuts_give_the_same_payloads_values_and_errors(annotation, monkeypatch):
    quick = parameters_of(annotation)
    monkeypatch.setattr(arguments, "scalar_types", lambda hint: ())
    general = parameters_of(annotation)
    for value in (*VALUES, 10**5000):
        assert outcome(quick.encode, [value], {}) == outcome(general.encode, [value], {})
    for text in TEXTS:
        payload = f' {{"args": [{text}]}}\n'
        expected = outcome(general.restore, payload)
        assert outcome(quick.restore, payload, json.loads(payload)) == expected, text


def test_ordinary_arguments_bypass_pydantic():
    def function(a: int, b: str, c: float | None, d: bool, e: UUID | None, f): ...

    parameters = Parameters("task", function, {})
    for codec in parameters._codecs.values():
        del codec._adapter
    args = [1, "ü", 1.5, True, ID, None]
    assert parameters.encode(args, {}) == ([1, "ü", 1.5, True, str(ID), None], {})
    assert repr(parameters.encode([1, "", 2, True, None, None], {})[0][2]) == "2.0"
    assert repr(parameters.restore('{"args": [1, "", 2, true, null, null]}')[0][2]) == "2.0"


@pytest.mark.parametrize(
    ("original", "restored", "path"),
    [
        (0.0, -0.0, ""),
        (True, 1, ""),
        ([1, {"a": (0.0,)}], [1, {"a": (-0.0,)}], "[1][*][0]"),
        ([Item(price=1)], [Item(price="1.0")], "[0].price"),
    ],
)
def test_equal_values_can_still_differ(original, restored, path):
    assert original == restored
    assert difference(original, original) is None
    assert difference(original, restored).startswith(f"{path} has the type ")


def test_each_call_is_bound_by_its_own_positions_and_keywords():
    def function(a: int = 0, *rest: UUID, b: str = "", **more: Size): ...

    parameters = Parameters("task", function, {})
    for n in [*range(100), *range(100)]:
        args, kwargs = parameters.encode([1, *[ID] * n], {f"k{n}": Size.SMALL, "b": "x"})
        assert (args, list(kwargs.items())) == ([1, *[str(ID)] * n], [(f"k{n}", 1), ("b", "x")])
        with pytest.raises(InvalidPayload, match="'task': a: "):  # the first in the signature
            parameters.encode([], {"b": 1, "a": "x"})
    assert parameters._cached_bind.cache_info().currsize < 50


@pytest.mark.parametrize("has_middleware", [False, True])
def test_arguments_and_the_payload_are_independent(app, has_middleware):
    seen = []

    @app.task
    def task(number: int, items, *, options):
        items.append(2)
        options["a"].clear()
        seen.append((number, current_job().payload["args"][1], current_job().payload["kwargs"]))

    @contextmanager
    def change_payload(context):
        context.job.payload["args"][0] = 8
        yield

    items = [1]
    call = task.prepare(7, items, options={"a": [1]})
    items.clear()
    task.enqueue_batch([call])
    if has_middleware:
        app.use(change_payload)
    drain(app)
    assert seen == [(7, [1], {"options": {"a": [1]}})]


def test_middleware_applies_to_tasks_that_have_already_run(app):
    task, seen = app.task(lambda: None), []
    call = task.prepare()
    task.enqueue()
    drain(app)
    worker = app.worker(burst=True)

    @app.use
    def record(context):
        seen.append(dict(context.metadata))
        context.metadata["a"] = 1
        return nullcontext()

    task.enqueue_batch([call])
    worker.run()
    assert seen == [{}, {"a": 1}]


def test_a_task_follows_its_store_queue_and_options(tmp_path):
    app = App(tmp_path / "app.db")
    task = app.task(lambda: None, max_attempts=5, backoff_base_s=7, priority=2)
    for copy, queue, max_attempts in [
        (task, "default", 5),
        (task.using(max_attempts=9), "default", 9),
        (task.using(queue="other"), "other", 5),
        (task, "default", 5),
    ] * 2:
        job = app.store.queue(queue).get_job(copy.enqueue())
        assert (job.max_attempts, job.backoff_base_s, job.priority) == (max_attempts, 7, 2)
        if queue == "other":
            app.close()
    assert len(enqueued(task)) == 6
    app.close()
