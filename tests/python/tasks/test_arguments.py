"""A task receives the arguments that were enqueued, or the enqueue call fails."""

from __future__ import annotations

import dataclasses
import enum
import functools
import math
from collections import deque
from collections.abc import Iterable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Annotated, Any, Literal, NamedTuple, TypedDict
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pytest
from pydantic import (
    AfterValidator,
    BaseModel,
    ConfigDict,
    Field,
    JsonValue,
    SecretStr,
    computed_field,
)

from alkstore import InvalidPayload, RawJson
from alkstore.tasks import App
from alkstore.testing import drain, enqueued

ID = UUID("12345678-1234-5678-1234-567812345678")


class Color(enum.Enum):
    RED = "red"


class Size(enum.IntEnum):
    SMALL = 1


class Kind(enum.StrEnum):
    BOOK = "book"


@dataclasses.dataclass
class Line:
    price: Decimal
    raw: bytes = b"\xff"
    weight: float = 0.5


@dataclasses.dataclass
class SaleLine(Line):
    discount: int = 0


@dataclasses.dataclass
class Loose:
    value: Any = dataclasses.field(compare=False)


class Point(NamedTuple):
    x: int
    when: date


class Shape(TypedDict):
    id: UUID


class Order(BaseModel):
    model_config = ConfigDict(extra="forbid", strict=True)
    order_id: UUID = Field(alias="orderId")
    token: UUID = Field(default_factory=uuid4)

    @computed_field
    def label(self) -> str:
        return "order"


class TwoAliases(BaseModel):
    number: int = Field(validation_alias="in", serialization_alias="out")


class Patch(BaseModel):
    name: str | None = None
    email: str | None = None


class Login(BaseModel):
    password: SecretStr


class Hidden(BaseModel):
    note: str = Field("", exclude=True)


class Cached(BaseModel):
    _hits: int = 0

    def used(self):
        self._hits += 1
        return self


class Image(BaseModel):
    model_config = ConfigDict(ser_json_bytes="base64", val_json_bytes="base64")
    data: bytes


class Measurement(BaseModel):
    value: float | None


@pytest.fixture(scope="module")
def declare():
    """Return a function that declares a task with one parameter, on a shared database."""
    app = App(":memory:")

    def declare(annotation):
        def function(value):
            received.append(value)

        received, name = [], uuid4().hex
        function.__annotations__ = {"value": annotation}
        return app, app.task(function, name=name, queue=name), received

    yield declare
    app.close()


def round_trip(declare, annotation, value):
    app, task, received = declare(annotation)
    task.enqueue(value)
    assert drain(app, queues=[task.queue]) == 1
    return received[0]


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (UUID, ID),
        (deque[int], deque([1, 2])),
        (datetime, datetime(2030, 1, 2, 3, 4, 5, 6)),
        (date, date(2030, 1, 2)),
        (time, time(3, 4)),
        (timedelta, timedelta(days=-400, microseconds=1)),
        (Decimal, Decimal("1.50")),
        (Decimal, Decimal("0.1234567890123456789012345678901234567890")),
        (int, 10**40),
        (float, math.nan),
        (list[float], [math.inf, -0.0, 0.1, 1e300]),
        (str, 'ü\0"😀'),
        (bytes, b"\xff\x00"),
        (Path, Path("/a/b")),
        (Color, Color.RED),
        (Size, Size.SMALL),
        (Literal["a", "b"], "b"),
        (set[int], {1, 2}),
        (frozenset[UUID], frozenset([ID])),
        (tuple[int, UUID], (1, ID)),
        (dict[int, Decimal], {1: Decimal(2)}),
        (int | str, "7"),
        (UUID | None, None),
        (Line | Order, Line(Decimal("2.00"))),
        (list[Line], [Line(Decimal(1), weight=math.inf)]),
        (Point, Point(1, date(2030, 1, 2))),
        (Shape, {"id": ID}),
        (Order, Order(orderId=ID)),
        (Image, Image(data=b"\xff")),
        (TwoAliases, TwoAliases(**{"in": 1})),
        (Annotated[int, Field(gt=0)], 1),
        (Any, {"a": [1, 2.0, None, True, "x"]}),
        ("list[Color]", [Color.RED]),
    ],
    ids=lambda each: getattr(each, "__name__", type(each).__name__),
)
def test_a_value_is_restored_exactly(declare, annotation, value):
    assert repr(round_trip(declare, annotation, value)) == repr(value)


@pytest.mark.parametrize("zone", [UTC, ZoneInfo("Europe/Berlin")])
@pytest.mark.parametrize("fold", [0, 1])
def test_an_aware_datetime_keeps_its_time_and_offset(declare, zone, fold):
    value = datetime(2030, 10, 27, 2, 30, tzinfo=zone, fold=fold)
    assert round_trip(declare, datetime, value).isoformat() == value.isoformat()


@pytest.mark.parametrize(
    ("annotation", "value"), [(float, 1), (str, Kind.BOOK), (Line, Line(Decimal(1), weight=2))]
)
def test_a_value_of_a_compatible_type_is_accepted(declare, annotation, value):
    assert round_trip(declare, annotation, value) == value


def test_a_partial_model_stays_partial(declare):
    [patch] = round_trip(declare, list[Patch], [Patch(name=None)])
    assert patch.model_dump(exclude_unset=True) == {"name": None}


@pytest.mark.parametrize(
    ("annotation", "value", "reason"),
    [
        (int, "7", r"value: Input should be a valid integer \(got str\)"),
        (UUID, str(ID), "instance of UUID"),
        (date, datetime(2030, 1, 2), "valid date"),
        (list[int], [1, None], r"value\.1: "),
        (Annotated[int, Field(gt=0)], 0, "greater than 0"),
        (Annotated[int, AfterValidator(lambda n: n + 1)], 0, "would receive a different value"),
        (Any, ID, "type UUID, but the task would receive str"),
        (Any, {"a": (1, 2)}, r"value\[\*\] has the type tuple"),
        (Any, {1: 2}, "would receive different keys"),
        (Any, {1}, "would receive"),
        (Any, b"a", "would receive"),
        (Any, Size.SMALL, "would receive int"),
        (Any, math.nan, "would receive"),
        (Any, object(), "cannot be encoded as JSON"),
        (str, "\ud800", "value"),
        (str | UUID, str(ID), "would receive"),
        (Iterable[int], [1], "value is an iterator or is annotated as Iterable"),
        (Line, SaleLine(Decimal(1)), "SaleLine"),
        (Line, Line("cheap"), r"value\.price"),
        (Loose, Loose(ID), r"value\.value has the type UUID"),
        (Hidden, Hidden(note="x"), r"value\.note has the type str"),
        (Cached, Cached().used(), r"value\._hits has the type int"),
        (Measurement, Measurement(value=math.nan), r"value\.value has the type float"),
        (SecretStr, SecretStr("hunter2"), "value is a secret"),
        (Login, Login(password="hunter2"), r"value\.password is a secret"),
    ],
    ids=lambda each: getattr(each, "__name__", type(each).__name__),
)
def test_a_value_that_would_change_is_refused(declare, annotation, value, reason):
    _, task, _ = declare(annotation)
    with pytest.raises(InvalidPayload, match=f"task '{task.name}': .*{reason}") as raised:
        task.enqueue(value)
    assert "hunter2" not in str(raised.value)
    assert enqueued(task) == []


@pytest.mark.parametrize(
    ("annotation", "text", "expected"),
    [
        (Decimal, "12345678901234567890.123", Decimal("12345678901234567890.123")),
        (list[Line] | None, '[{"price": 0.10000000000000001}]', [Line(Decimal(f"0.1{1:016}"))]),
        (Any, "0.10000000000000001", 0.1),
        (bool, "1", True),
        (datetime, '"2030-01-02 03:04:05"', datetime(2030, 1, 2, 3, 4, 5)),
    ],
)
def test_values_are_restored_from_the_json_that_sql_writes(declare, annotation, text, expected):
    app, task, received = declare(annotation)
    app.store.queue(task.queue).enqueue(RawJson(f'{{"task": "{task.name}", "args": [{text}]}}'))
    drain(app, queues=[task.queue])
    assert repr(received) == repr([expected])


def test_every_kind_of_parameter_is_restored(app):
    received = []

    @app.task(name="all")
    def task(a: UUID, /, b: Color, *rest: Decimal, c: date, d=object, **more: Size):
        received.append((a, b, rest, c, d, more))

    task.enqueue(ID, Color.RED, Decimal(1), c=date.min, a=Size.SMALL)
    assert enqueued(app.store, "default") == [
        {"task": "all", "args": [str(ID), "red", "1"], "kwargs": {"c": "0001-01-01", "a": 1}}
    ]
    drain(app)
    assert received == [(ID, Color.RED, (Decimal(1),), date.min, object, {"a": Size.SMALL})]


def test_parameters_may_have_the_names_of_options(app):
    received = []

    @app.task
    def task(self, tx, queue, func):
        received.append((self, tx, queue, func))

    task(self=1, tx=2, queue=3, func=4)
    task.enqueue(self=1, tx=2, queue=3, func=4)
    task.enqueue_batch([task.prepare(self=1, tx=2, queue=3, func=4)])
    drain(app)
    assert received == [(1, 2, 3, 4)] * 3


@pytest.mark.parametrize(
    ("args", "kwargs", "reason"),
    [((), {}, "missing .* 'a'"), ((1, 2), {}, "too many"), ((1,), {"b": 2}, "unexpected .* 'b'")],
)
def test_arguments_must_match_the_signature(app, args, kwargs, reason):
    with pytest.raises(InvalidPayload, match=reason):
        app.task(lambda a: None).enqueue(*args, **kwargs)


def test_annotations_may_name_local_classes_and_later_globals(app, monkeypatch):
    @dataclasses.dataclass
    class Local:
        color: Color

    @app.task
    def task(local: Local, later: Later) -> NeverDefined: ...  # noqa: F821

    with pytest.raises(NameError, match=r"parameter 'later': name 'Later' is not defined"):
        task.enqueue(Local(Color.RED), ID)
    with pytest.raises(NameError, match="Later"):
        app.worker()
    monkeypatch.setitem(globals(), "Later", UUID)
    task.enqueue(Local(Color.RED), ID)
    assert enqueued(task) == [{"local": Local(Color.RED), "later": ID}]


def test_a_model_may_refer_to_a_later_class(app, monkeypatch):
    class Early(BaseModel):
        later: Later  # noqa: F821

    @app.task
    def task(early: Early): ...

    monkeypatch.setitem(globals(), "Later", UUID)
    task.enqueue(Early(later=ID))
    assert enqueued(task) == [{"early": Early(later=ID)}]


def test_pydantic_finds_a_models_forward_reference_in_the_scope_of_the_task(app):
    """This fails if `TypeAdapter.rebuild` stops using `_types_namespace`."""

    def define_model():
        class Early(BaseModel):
            value: OnlyInThisTest

        return Early

    Early = define_model()
    OnlyInThisTest = UUID

    @app.task
    def task(early: Early): ...

    app.store.queue("default").enqueue({"task": task.name, "args": [{"value": str(ID)}]})
    assert [call["early"].value for call in enqueued(task)] == [ID]


def test_an_unsupported_annotation_fails_at_first_use(app):
    @app.task
    def task(other: App | None = None): ...

    for use in (task.enqueue, app.worker, lambda: drain(app)):
        with pytest.raises(TypeError, match=r"'other': pydantic cannot restore .* pass an ID"):
            use()


def test_a_decorated_function_keeps_its_annotations(app):
    received = []

    def logged(function):
        @functools.wraps(function)
        def wrapper(*args, **kwargs):
            received.append("wrapper")
            return function(*args, **kwargs)

        return wrapper

    @app.task
    @logged
    def plain(value: UUID):
        received.append(value)

    @app.task
    @logged
    async def awaited(value: Color):
        received.append(value)

    plain.enqueue(ID)
    awaited.enqueue(Color.RED)
    drain(app)
    assert received == ["wrapper", ID, "wrapper", Color.RED]


def test_an_iterator_is_refused_unread_because_it_may_be_endless(declare):
    numbers = iter(range(100))
    for annotation, value, path in (
        (Any, numbers, "value"),
        (Iterable[int], numbers, "value"),
        (Any, {"key": [1, numbers]}, r"value\[\*\]\[1\]"),
        (Any, {numbers}, "value"),
        (Loose, Loose(numbers), r"value\.value"),
    ):
        with pytest.raises(InvalidPayload, match=f"{path} is an iterator"):
            declare(annotation)[1].enqueue(value)
    assert next(numbers) == 0


def test_an_iterator_that_is_not_stored_is_accepted(declare):
    shared = iter(range(3))

    class Numbered(BaseModel):
        numbers: Any = Field(default_factory=lambda: shared, exclude=True)

    for annotation, value, expected in (
        (Annotated[Iterable[int], AfterValidator(list)], iter([1, 2]), [1, 2]),
        (Numbered, Numbered(), Numbered()),
    ):
        app, task, received = declare(annotation)
        task.enqueue(value)
        drain(app, queues=[task.queue])
        assert received == [expected]


@pytest.mark.parametrize("annotation", [Any, JsonValue])
def test_deep_nesting_is_named_as_the_cause(declare, annotation):
    def nested(levels):
        return functools.reduce(lambda inner, _: [inner], range(levels), 1)

    _, task, _ = declare(annotation)
    task.enqueue(nested(199))
    cycle = []
    cycle += cycle, cycle
    for value in (nested(200), nested(300), nested(5000), cycle):
        with pytest.raises(InvalidPayload, match="value contains itself, or is nested too deeply"):
            task.enqueue(value)
