"""A result is kept if it has a JSON form, whatever the task's annotation says."""

import pickle
from array import array
from collections import Counter
from dataclasses import asdict, dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from ipaddress import ip_address
from pathlib import Path
from typing import Annotated, Any
from uuid import UUID

import pytest
from pydantic import AfterValidator, AnyUrl, BaseModel, Field, SecretStr

from alkstore import InvalidPayload, RawJson
from alkstore.tasks import current_job
from alkstore.testing import drain

DAY = date(2030, 1, 31)


@dataclass
class Line:
    price: Decimal


class User(BaseModel):
    extra: Any = Field(None, alias="Extra")


class Account(User):
    password: str


class Renamed(BaseModel):
    value: Any = Field(None, serialization_alias="out")


FORMS = [
    ((640, 480), [640, 480]),
    ({1: 1, None: 2, DAY: 3, (1, "a"): 4}, {"1": 1, "null": 2, "2030-01-31": 3, "1,a": 4}),
    (Counter("aab"), {"a": 2, "b": 1}),
    (datetime(2030, 1, 31, tzinfo=UTC), "2030-01-31T00:00:00+00:00"),
    (-timedelta(days=1, seconds=1.5), "-P1DT1.500000S"),
    ([{1}, range(1, 2), {0: 1}.values(), array("i", [1])], [[1]] * 4),
    ([float("nan"), float("-inf"), 0.5], ["NaN", "-Infinity", 0.5]),
    ([Path("a"), UUID(int=0), ip_address("::1")], ["a", str(UUID(int=0)), "::1"]),
    (Enum("Color", {"RED": "red"}).RED, "red"),
    (Line(Decimal("1.50")), {"price": "1.50"}),
    (User(Extra=DAY), {"extra": "2030-01-31"}),
    (RawJson("[1]"), [1]),
]
CYCLE = []
CYCLE.append(CYCLE)


def declare(app, annotation, value, how="return"):
    def produce():
        if how == "return":
            return value
        assert current_job().set_result(value)
        return None

    produce.__annotations__ = {"return": annotation} if annotation else {}
    app.history(keep_s=600)
    return app.task(produce, keep_result=how != "set without keep_result")


def status_of(app, *declaration):
    task = declare(app, *declaration)
    job_id = task.enqueue()
    drain(app)
    status = task.get_status(job_id)
    assert status.state == "succeeded"
    return status


@pytest.mark.parametrize("how", ["return", "set", "set without keep_result"])
@pytest.mark.parametrize("annotation", [dict, None])
@pytest.mark.sampled
def test_the_json_form_of_a_result_is_stored(engine_app, annotation, how):
    values, forms = zip(*FORMS, strict=True)
    status = status_of(engine_app, annotation, {"all": values}, how)
    assert status.result_error is None
    assert status.result == status.raw_result == {"all": list(forms)}


@pytest.mark.parametrize(
    ("annotation", "value", "result", "stored"),
    [
        (dict[int, int], Counter([7]), {7: 1}, {"7": 1}),
        (list[timedelta], (timedelta(seconds=-1),), [timedelta(seconds=-1)], ["-P0DT1S"]),
        (list[bytes], (b"\xff",), [b"\xff"], ["_w=="]),
        (Line, {"price": 1}, Line(Decimal(1)), {"price": 1}),
        (User, Account(Extra=(1,), password="x"), User(Extra=[1]), {"Extra": [1]}),
        (Renamed, Renamed(value=(1,)), Renamed(value=[1]), {"value": [1]}),
        (Annotated[int, AfterValidator(lambda n: n + 1)], 1, 2, 1),
        (Any, AnyUrl("a:b"), "a:b", "a:b"),
    ],
)
def test_an_inexact_annotation_still_applies(app, annotation, value, result, stored):
    status = status_of(app, annotation, value)
    assert (status.result, status.raw_result, status.result_error) == (result, stored, None)


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        ({"hunter2": object()}, "type object has no JSON form"),
        ({1: 1, "1": 2}, "two keys"),
        ([iter([1])], "an iterator"),
        (User(Extra=iter([1])), "an iterator"),
        (User(Extra=[SecretStr("hunter2")]), "a secret"),
        (CYCLE, "contains itself"),
        (range(10**12), "too large"),
        (RawJson("hunter2"), "JSONDecodeError"),
    ],
)
def test_a_value_without_a_json_form_is_reported(app, caplog, value, reason):
    status = status_of(app, None, value)
    assert (status.result, status.raw_result) == (None, None)
    assert reason in status.result_error
    assert "hunter2" not in status.result_error + caplog.text


def test_a_plain_handler_cannot_set_a_value_without_a_json_form(app):
    app.store.queue("q").enqueue(1)
    with pytest.raises(InvalidPayload, match=r"the result cannot be encoded: .* type object"):
        app.store.queue("q").claim_one("w").set_result(object())


@pytest.mark.parametrize("annotation", [Line, Annotated[str, AfterValidator(lambda key: {}[key])]])
def test_a_result_that_does_not_match_is_available_as_json(engine_app, annotation):
    task, children = declare(engine_app, annotation, "hunter2"), []
    parent = engine_app.task(lambda: children.extend(current_job().child_results()))
    parent.after([task.prepare()]).enqueue()
    drain(engine_app)
    [(job_id, _, result, error)] = children
    assert result is None
    assert "cannot be restored" in error
    assert "hunter2" not in error
    status = task.get_status(job_id)
    for each in pickle.loads(pickle.dumps([status, *children])):
        assert (each.result, each.raw_result, each.result_error) == (None, "hunter2", error)
    assert "raw_result" not in asdict(status)
