"""The rules for arguments hold in any nesting of classes and containers."""

import dataclasses
import json
from datetime import datetime
from functools import reduce
from typing import TypedDict
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pydantic import BaseModel, Field, RootModel, TypeAdapter, create_model

from alkstore import InvalidPayload
from alkstore.tasks.arguments import Parameters

NINE = datetime(2027, 3, 22, 9, tzinfo=ZoneInfo("Europe/Berlin"))


class Short(BaseModel):
    at: datetime


class Long(Short):
    dry_run: bool = Field(False, alias="dryRun")


class Keys(TypedDict):
    at: datetime


class WithInit(BaseModel):
    def __init__(self, **fields):
        super().__init__(**fields)


class Ignoring(BaseModel, extra="ignore"):
    pass


def in_model(base, key="part"):
    def wrap(kind, value):
        model = create_model("Outer", __base__=base, part=(kind, Field(alias=key)))
        return model, model.model_construct(**{key: value})

    return wrap


def in_dataclass(kind, value):
    outer = dataclasses.make_dataclass("Outer", [("part", kind)], frozen=True)
    return outer, outer(value)


# Each returns an annotation and a value that contain the given ones.
WRAPPERS = {
    "list": lambda kind, value: (list[kind], [value]),
    "tuple": lambda kind, value: (tuple[int, kind], (1, value)),
    "dict": lambda kind, value: (dict[int, kind], {7: value}),
    "union": lambda kind, value: (int | kind | None, value),
    "typed dict": lambda kind, value: (TypedDict("Outer", {"part": kind}), {"part": value}),
    "root": lambda kind, value: (RootModel[kind], RootModel[kind].model_construct(value)),
    "dataclass": in_dataclass,
    "model": in_model(BaseModel),
    "alias": in_model(BaseModel, "thePart"),
    "init": in_model(WithInit),
    "ignoring": in_model(Ignoring),
}


def nest(names, kind, value):
    return reduce(lambda inner, name: WRAPPERS[name](*inner), names, (kind, value))


def parameters_of(annotation):
    def function(value): ...

    function.__annotations__ = {"value": annotation}
    return Parameters("task", function, {})


def store(annotation, value):
    return json.dumps(parameters_of(annotation).encode([value], {}))


def assert_restored(text, annotation, expected):
    [restored], _ = parameters_of(annotation).restore(text)
    dump = TypeAdapter(annotation).dump_python
    assert repr(restored) == repr(expected)
    assert dump(restored, exclude_unset=True) == dump(expected, exclude_unset=True)


@settings(max_examples=60, deadline=None, derandomize=True, database=None)
@given(st.lists(st.sampled_from(list(WRAPPERS)), max_size=4))
def test_a_task_gets_what_was_passed_or_an_error_names_the_field(names):
    annotation, value = nest(names, Long, Long(at=NINE))
    text = store(annotation, value)
    assert_restored(text, annotation, value)
    plain = json.dumps(json.loads(text)["args"][0])
    assert TypeAdapter(annotation).validate_json(plain, extra="forbid") == value

    corrected = text.replace('"dryRun": false', '"dryRun": true', 1)
    assert_restored(corrected, *nest(names, Long, Long(at=NINE, dryRun=True)))

    shorter, expected = nest(names, Short, Short(at=NINE))
    assert_restored(text, shorter, expected)
    for refused in (corrected, store(*nest(names, Long, Long(at=NINE, dryRun=False)))):
        with pytest.raises(InvalidPayload, match="dryRun: Unknown field"):
            parameters_of(shorter).restore(refused)

    if "ignoring" not in names:  # its choice also covers a TypedDict
        annotation, value = nest(names, Keys, {"at": NINE, "more": [1]})
        assert_restored(store(annotation, value), annotation, value)
