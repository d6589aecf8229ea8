"""An abstract annotation promises a container's items, and a concrete one also its type."""

import json
from collections import ChainMap, OrderedDict, defaultdict, deque
from collections.abc import Mapping, MutableMapping, MutableSequence, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from datetime import datetime
from types import MappingProxyType
from typing import Annotated, Any, NamedTuple, NotRequired, TypedDict
from zoneinfo import ZoneInfo

import pytest
from django.utils.datastructures import CaseInsensitiveMapping
from pydantic import BaseModel, BeforeValidator, Field, RootModel
from requests.structures import CaseInsensitiveDict
from starlette.datastructures import Headers

from alkstore import InvalidPayload
from alkstore.tasks.arguments import Parameters

AT = datetime(2030, 3, 1, 9, tzinfo=ZoneInfo("Europe/Berlin"))

type Many[T] = Sequence[T]


@dataclass(frozen=True, slots=True)
class Mail:
    cc: "Sequence[str]" = ()  # noqa: UP037


@dataclass
class Box[T]:
    content: T


@dataclass
class Mixed:
    names: Sequence[str] = ()
    pair: tuple[int, int] = (1, 2)
    anything: Any = None


class Request(BaseModel):
    headers: Mapping[str, str] = frozendict()
    tags: Sequence[str] = ("new",)


class Row(NamedTuple):
    number: int
    cells: Sequence[int]


class Query(TypedDict):
    terms: NotRequired[Sequence[str]]


Names = RootModel[Sequence[str]]


def stored(annotation, value):
    def function(value): ...

    function.__annotations__ = {"value": annotation}
    parameters = Parameters("task", function, {})
    return parameters, json.dumps(parameters.encode([value], {}))


def received(annotation, value):
    parameters, text = stored(annotation, value)
    [restored], _ = parameters.restore(text)
    return restored


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        (Sequence[int], (1, 2), [1, 2]),
        (Sequence[int], range(2), [0, 1]),
        (MutableSequence[int], deque([1]), [1]),
        (Mapping[str, int], frozendict(a=1), {"a": 1}),
        (Mapping[int, int], MappingProxyType({1: 2}), {1: 2}),
        (MutableMapping[str, int], OrderedDict(a=1), {"a": 1}),
        (Mapping[str, int], frozendict(a=1, A=2), {"a": 1, "A": 2}),
        (Mapping[str, int], ChainMap({"a": 1}), {"a": 1}),
        (Mapping[str, int], defaultdict(int, a=1), {"a": 1}),
        (AbstractSet[int], {1}, frozenset({1})),
        (AbstractSet[str], {"a": 1}.keys(), frozenset("a")),
        (Annotated[Many[int], Field(min_length=1)] | None, (1,), [1]),
        (Mapping[str, Sequence[datetime]], frozendict(a=(AT,)), {"a": [AT]}),
        (frozendict[str, Sequence[int]], frozendict(a=(1,)), frozendict(a=[1])),
        (tuple[Sequence[int], tuple[int, ...]], ((1,), (2,)), ([1], (2,))),
        (Sequence[Sequence[int] | tuple[str, ...]], (("a",),), [("a",)]),
        (list[Mail], [Mail()], [Mail([])]),
        (Box[Sequence[int]], Box((1,)), Box([1])),
        (Mixed, Mixed(), Mixed([])),
        (Request, Request(), Request(headers={}, tags=["new"])),
        (Names, Names(("a",)), Names(["a"])),
        (Row, Row(1, (2,)), Row(1, [2])),
        (Query, {"terms": ("a",)}, {"terms": ["a"]}),
        (frozendict[str, datetime], frozendict(a=AT), frozendict(a=AT)),
        (frozendict[datetime, int], frozendict({AT: 1}), frozendict({AT: 1})),
    ],
    ids=lambda each: type(each).__name__,
)
def test_the_items_arrive_and_the_argument_stays_unchanged(annotation, value, expected):
    before = repr(value)
    assert repr(received(annotation, value)) == repr(expected)
    assert repr(value) == before


def test_an_immutable_default_stays_unset_and_can_be_removed_by_a_later_version():
    class Later(BaseModel):
        pass

    assert received(Request, Request()).model_fields_set == set()
    _, text = stored(Request, Request())
    assert stored(Later, Later())[0].restore(text) == ([Later()], {})


@pytest.mark.parametrize(
    ("annotation", "value", "reason"),
    [
        (list[int], (1,), "valid list"),
        (dict[str, int], frozendict(a=1), "valid dictionary"),
        (frozenset[int], {1}, "valid frozenset"),
        (Box[list[int]], Box((1,)), r"value\.content has the type tuple"),
        (Mixed, Mixed(anything=(1,)), r"value\.anything has the type tuple"),
        (Sequence[Any], ((1,),), r"value\[0\] has the type tuple"),
        (Sequence[int], ("1",), "valid integer"),
        (Sequence[Annotated[list[int], BeforeValidator(list)]], (iter([1]),), "type tuple"),
        (Sequence[str], "ab", "sequence_str"),
    ],
    ids=lambda each: type(each).__name__,
)
def test_other_annotations_keep_their_types(annotation, value, reason):
    with pytest.raises(InvalidPayload, match=reason):
        stored(annotation, value)


@pytest.mark.parametrize("kind", [Headers, CaseInsensitiveMapping, CaseInsensitiveDict])
def test_a_mapping_that_ignores_case_is_refused_with_advice_that_works(kind):
    headers, annotation = kind({"x-signature": "secret", "1": "", "µ": ""}), Mapping[str, str]
    for outer, value in [(annotation, headers), (list[Box[annotation]], [Box(headers)])]:
        with pytest.raises(InvalidPayload, match=r"value has a mapping .* Pass dict\(headers\)"):
            stored(outer, value)
    assert received(annotation, dict(headers))["x-signature"] == "secret"
