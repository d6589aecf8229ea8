"""A task gets every field that its caller passed, or its job fails with the field's name."""

import dataclasses
from collections import OrderedDict
from contextlib import closing
from datetime import date
from typing import TypedDict
from uuid import UUID, uuid4

import pydantic
import pytest
from pydantic import (
    AliasChoices,
    BaseModel,
    Field,
    RootModel,
    computed_field,
    model_serializer,
    model_validator,
    with_config,
)

from alkstore import InvalidPayload
from alkstore.tasks import App
from alkstore.testing import drain, enqueued


class Model(BaseModel):
    id: int


@dataclasses.dataclass
class Plain:
    id: int


@pydantic.dataclasses.dataclass
class Validated:
    id: int


class Keys(TypedDict):
    id: int


@with_config(extra="ignore")
class OpenKeys(TypedDict):
    id: int


class Ignoring(BaseModel, extra="ignore"):
    inner: Model | None = None


class Allowing(BaseModel, extra="allow"):
    inner: Model | None = None


class Outer(BaseModel):
    type: Ignoring  # these names are also keys of pydantic's schemas
    default: Model


class Aliased(BaseModel):
    first: Ignoring = Field(alias="one")
    second: dict[int, Ignoring | Model] = Field({}, validation_alias=AliasChoices("two", "2"))


@with_config(extra="allow")
class WideKeys(TypedDict):
    inner: Model


class Node(BaseModel):
    children: list[Node]


class Camel(BaseModel):
    dry_run: bool = Field(False, serialization_alias="dryRun")


@dataclasses.dataclass
class Derived:
    id: int
    double: int = dataclasses.field(init=False)

    def __post_init__(self):
        self.double = 2 * self.id


class Tagged(Model):
    @model_serializer
    def write(self):
        return {"kind": "tagged", "id": self.id}


class Computed(Model):
    @computed_field
    def double(self) -> int:
        return 2 * self.id


class WithInit(BaseModel):
    """Like every SQLModel."""

    id: int = 0
    inner: Model | Plain | None = None
    keys: Keys | None = None

    def __init__(self, number=None, **fields):
        super().__init__(**fields if number is None else fields | {"id": number})


class Migrated(BaseModel):
    id: int = 0
    inner: Model | Ignoring | None = None

    @model_validator(mode="before")
    @classmethod
    def migrate(cls, fields):
        fields = fields.get("wrapped", fields)
        return {key.lower(): item for key, item in fields.items() if key != "obsolete"}


class Frozen(BaseModel, frozen=True):
    id: int


class FrozenIgnoring(BaseModel, frozen=True, extra="ignore"):
    name: str


@dataclasses.dataclass
class Envelope:
    bodies: dict[int, Keys]


def declare(app, annotation):
    def function(value):
        received.append(value)

    received = []
    function.__annotations__ = {"value": annotation}
    return app.task(function, name="task"), received


def run_stored(app, annotation, value):
    """Run a job that another version has enqueued. Returns the arguments and the error."""
    task, received = declare(app, annotation)
    job_id = app.store.queue("default").enqueue({"task": "task", "args": [value]})
    drain(app)
    return received, task.get_status(job_id).error


def test_an_old_worker_leaves_a_job_with_a_new_field_to_a_new_worker(installed_target):
    class Newer(Model):
        dry_run: bool = False

    with closing(App(installed_target)) as old, closing(App(installed_target)) as new:
        (_, old_calls), (task, new_calls) = declare(old, Model), declare(new, Newer)
        job_id = task.enqueue(Newer(id=7, dry_run=True))
        old.worker(burst=True).run()
        status = task.get_status(job_id)
        assert (status.state, "Unknown field" in status.error) == ("waiting", True)
        drain(new, fast_forward=True)
    assert (old_calls, new_calls) == ([], [Newer(id=7, dry_run=True)])


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        *((each, {"id": 1, "secret": 2}) for each in (Model, Plain, Validated, WithInit)),
        (dict[str, list[Model | Plain | None]], {"a": [{"id": 1, "secret": 2}]}),
        (Node, {"children": [{"children": [], "secret": 2}]}),
        (Ignoring, {"inner": {"id": 1, "secret": 2}}),
        (Allowing, {"inner": {"id": 1, "secret": 2}}),
        (Outer, {"type": {}, "default": {"id": 1, "secret": 2}}),
        (Outer, {"type": {}, "default": {"id": 1}, "secret": 2}),
        (list[WithInit], [{"inner": {"id": 1, "secret": 2}}]),
        (Migrated, {"wrapped": {"inner": {"id": 1}, "secret": 2}}),
        (Migrated, {"SECRET": 2}),
        (set[Frozen | FrozenIgnoring], [{"name": "a", "more": 2}, {"id": 1, "secret": 2}]),
        (RootModel[list[Model]], [{"id": 1, "secret": 2}]),
        (Aliased, {"one": {"more": 1}, "secret": 2}),
        (Aliased, {"one": {}, "2": {"7": {"inner": {"id": 1, "secret": 2}}}}),
        (WideKeys, {"inner": {"id": 1, "secret": 2}, "more": 1}),
        (Tagged, {"id": 1, "kind": "tagged", "secret": 2}),
    ],
)
def test_an_unknown_field_is_refused(app, annotation, value):
    received, error = run_stored(app, annotation, value)
    assert received == []
    assert ".secret: Unknown field. Declare it, or set extra='ignore'" in error


def test_the_work_for_many_unknown_fields_is_bounded(app):
    class Counted(BaseModel):
        def __init__(self, **fields):
            calls.append(1)
            super().__init__(**fields)

    calls = []
    _, error = run_stored(app, Counted, {f"key{n}": n for n in range(500)})
    assert ("value.key0, " in error, len(calls)) == (True, 1)


def test_an_alias_that_is_only_written_cannot_change_the_value(app):
    assert "value.dryRun: Unknown field" in run_stored(app, Camel, {"dryRun": True})[1]


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        (WithInit, {"number": 7}, WithInit(id=7)),
        (WithInit, {"number": 0}, WithInit()),
        (Migrated, {"ID": 7, "obsolete": 1}, Migrated(id=7)),
        (tuple[Migrated, Ignoring], [{"obsolete": 1}, {"more": 1}], (Migrated(), Ignoring())),
        (Computed, {"id": 1, "double": 2}, Computed(id=1)),
    ],
)
def test_a_key_that_the_class_handles_itself_is_known(app, annotation, value, expected):
    assert run_stored(app, annotation, value) == ([expected], None)


@pytest.mark.parametrize(("base", "extra"), [(Model, None), (Model, "forbid"), (WithInit, None)])
@pytest.mark.parametrize("alias", [None, "oldLayout"])
def test_a_field_that_was_never_set_can_be_removed(app, base, alias, extra):
    class After(base, **{"extra": extra} if extra else {}):
        pass

    class Before(After):
        old_layout: bool = Field(False, alias=alias)

    key, queue = alias or "old_layout", app.store.queue("default")
    with closing(App(":memory:")) as other:
        old, _ = declare(other, dict[int, list[Before]])
        values = Before(id=1), Before(id=2, **{key: False}), Before(id=3)
        payloads = [old.get_job(old.enqueue({7: [each]})).payload for each in values]
    payloads[2]["args"][0]["7"][0][key] = True
    task, received = declare(app, dict[int, list[After]])
    _, *refused = queue.enqueue_batch(payloads)
    drain(app)
    assert received == [{7: [After(id=1)]}]
    for job_id in refused:
        assert f"value.*.0.{key}: Unknown field" in task.get_status(job_id).error


def run_in_another_version(app, before, value, after):
    """Enqueue a value with one annotation, and run it with another."""
    with closing(App(":memory:")) as other:
        old, _ = declare(other, before)
        payload = old.get_job(old.enqueue(value)).payload
    task, received = declare(app, after)
    job_id = app.store.queue("default").enqueue(payload)
    drain(app)
    return received, task.get_status(job_id).error


class Settings(BaseModel):
    token: UUID = Field(default_factory=uuid4)
    dry_run: bool = False
    skip: set[int] = Field(default_factory=set)


class Mutable(Model):
    tags: list[str] = ["new"]
    headers: dict[str, str] = Field(default_factory=lambda: {"accept": "*"})
    settings: Settings = Field(default_factory=Settings)


def test_mutable_defaults_can_be_removed(app):
    assert run_in_another_version(app, Mutable, Mutable(id=1), Model) == ([Model(id=1)], None)


@pytest.mark.parametrize(
    ("field", "change"),
    [
        ("tags", lambda tags: tags.append("urgent")),
        ("tags", list.clear),
        ("headers", lambda headers: headers.update(cookie="private")),
        ("settings", lambda settings: setattr(settings, "dry_run", True)),
        ("settings", lambda settings: settings.skip.add(7)),
    ],
)
def test_a_default_that_was_changed_in_place_is_not_dropped(app, field, change):
    value = Mutable(id=1)
    change(getattr(value, field))
    received, error = run_in_another_version(app, Mutable, value, Model)
    assert received == []
    assert f"value.{field}: Unknown field" in error


class Refund(Model):
    reason: str = "returned"


@pytest.mark.parametrize("other", [None, list[Model], list[Refund]])  # reuse makes references
def test_a_new_member_of_a_union_does_not_run_as_an_old_one(app, other):
    before = Model | Refund | other
    received, error = run_in_another_version(app, before, Refund(id=1), Model)
    assert received == []
    assert "value.reason: Unknown field" in error


def test_a_member_of_a_union_can_lose_an_unset_field(app):
    received, _ = run_in_another_version(app, Node | Refund, Refund(id=1), Node | Model)
    assert received == [Model(id=1)]


def test_a_class_that_allows_extra_fields_keeps_an_unset_one(app):
    [value], _ = run_in_another_version(app, Refund, Refund(id=1), Allowing)
    assert value.model_extra == {"id": 1, "reason": "returned"}


def test_a_field_can_be_removed_if_the_hints_have_only_its_name(app):
    _, received = declare(app, Model)
    hints = {"args": {"0": {"$unset": ["old"]}}}
    payload = {"task": "task", "args": [{"id": 1, "old": False}], "hints": hints}
    app.store.queue("default").enqueue(payload)
    drain(app)
    assert received == [Model(id=1)]


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        (Ignoring, {"more": 2}, Ignoring()),
        (Allowing, {"more": 2}, Allowing(more=2)),
        (OpenKeys, {"id": 1, "more": 2}, {"id": 1}),
        (set[FrozenIgnoring], [{"name": "a", "more": 2}], {FrozenIgnoring(name="a")}),
        (WideKeys, {"inner": {"id": 1}, "more": 2}, {"inner": Model(id=1), "more": 2}),
        (RootModel[list[Ignoring]], [{"more": 2}], RootModel[list[Ignoring]]([Ignoring()])),
        (tuple[Ignoring, Camel], [{"more": 2}, {"dryRun": False}], (Ignoring(), Camel())),
        (
            Aliased,
            {"one": {"more": 1}, "2": {"7": {"inner": None, "more": 2}}},
            Aliased(one=Ignoring(), two={7: Ignoring()}),
        ),
        (
            Outer,
            {"type": {"more": 2}, "default": {"id": 1}},
            Outer(type=Ignoring(), default=Model(id=1)),
        ),
    ],
)
def test_a_class_that_sets_extra_decides_for_itself(app, annotation, value, expected):
    assert run_stored(app, annotation, value) == ([expected], None)


@pytest.mark.parametrize(
    ("value", "stored"),
    [
        (Camel(dry_run=False), {"dryRun": False}),
        (Camel(dry_run=True), {"dry_run": True}),
        (Derived(1), {"id": 1}),
        (Tagged(id=1), {"kind": "tagged", "id": 1}),
    ],
)
def test_a_key_that_the_class_itself_writes_is_known(app, value, stored):
    task, received = declare(app, type(value))
    assert task.get_job(task.enqueue(value)).payload["args"] == [stored]
    drain(app)
    assert received == [value]


MORE = {"id": 1, "more": {"items": [1, None]}}


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (Keys, MORE),
        (Keys, OrderedDict(MORE)),
        (list[Keys | Node | None], [MORE, Node(children=[]), None]),
        (Envelope, Envelope({7: MORE})),
        (tuple[Keys, Camel, Allowing], (MORE, Camel(dry_run=True), Allowing(more=2))),
    ],
)
def test_the_undeclared_keys_of_a_typed_dict_reach_the_task(app, annotation, value):
    task, received = declare(app, annotation)
    task.enqueue(value)
    drain(app)
    assert received == [value]


def test_a_typed_dict_in_a_model_keeps_the_keys_of_another_version(app):
    [value], _ = run_stored(app, WithInit, {"keys": MORE})
    assert value.keys == MORE


@pytest.mark.parametrize(
    ("annotation", "item", "reason"),
    [
        (list[Model], 500, r"value\.0\.amount: Unknown field"),
        (list[Keys], date.min, r"value\[0\]\[\*\] has the type date, but .* receive str"),
    ],
)
def test_an_enqueue_refuses_a_key_that_would_not_arrive(app, annotation, item, reason):
    task, _ = declare(app, annotation)
    with pytest.raises(InvalidPayload, match=reason):
        task.enqueue([{"id": 1, "amount": item}])
    assert enqueued(task) == []


def test_an_enqueue_follows_the_choice_of_each_class(app):
    task, received = declare(app, tuple[Model, WideKeys, Allowing])
    others = {"inner": Model(id=1), "more": 2}, Allowing(more=2)
    with pytest.raises(InvalidPayload, match=r"value\.0\.more: Unknown field"):
        task.enqueue(({"id": 1, "more": 2}, *others))
    task.enqueue(value := (Model(id=1), *others))
    drain(app)
    assert received == [value]


def test_a_reader_ignores_the_new_field_of_a_result(app):
    app.history(keep_s=60)

    @app.task(keep_result=True)
    def find() -> Model: ...

    app.store.queue("default").set_history(60)
    job_id = find.enqueue()
    app.store.queue("default").claim_one("newer").ack(result={"id": 1, "more": 2})
    assert find.get_status(job_id).result == Model(id=1)
