"""A field that its class does not declare is refused, like an unknown parameter."""

import dataclasses
from contextlib import closing

import pydantic
import pytest
from pydantic import AliasChoices, BaseModel, Field, RootModel, model_serializer, with_config
from typing_extensions import TypedDict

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
    children: list["Node"]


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
        *((each, {"id": 1, "secret": 2}) for each in (Model, Plain, Validated, Keys)),
        (dict[str, list[Model | Plain | None]], {"a": [{"id": 1, "secret": 2}]}),
        (Node, {"children": [{"children": [], "secret": 2}]}),
        (Ignoring, {"inner": {"id": 1, "secret": 2}}),
        (Allowing, {"inner": {"id": 1, "secret": 2}}),
        (Outer, {"type": {}, "default": {"id": 1, "secret": 2}}),
        (Outer, {"type": {}, "default": {"id": 1}, "secret": 2}),
        (tuple[OpenKeys, Keys], [{"id": 1}, {"id": 1, "secret": 2}]),
        (Aliased, {"one": {"more": 1}, "secret": 2}),
        (Aliased, {"one": {}, "2": {"7": {"inner": {"id": 1, "secret": 2}}}}),
        (WideKeys, {"inner": {"id": 1, "secret": 2}, "more": 1}),
        (Camel, {"dryRun": True}),
        (Tagged, {"id": 1, "kind": "tagged", "secret": 2}),
    ],
)
def test_an_unknown_field_is_refused(app, annotation, value):
    received, error = run_stored(app, annotation, value)
    assert received == []
    assert "Unknown field. Declare it, or set extra='ignore'" in error
    assert "secret" not in error


@pytest.mark.parametrize(
    ("annotation", "value", "expected"),
    [
        (Ignoring, {"more": 2}, Ignoring()),
        (Allowing, {"more": 2}, Allowing(more=2)),
        (OpenKeys, {"id": 1, "more": 2}, {"id": 1}),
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


def test_an_enqueue_refuses_an_undeclared_key(app):
    task, _ = declare(app, list[Keys])
    with pytest.raises(InvalidPayload, match=r"value\.0\.\*: Unknown field"):
        task.enqueue([{"id": 1, "amount": 500}])
    assert enqueued(task) == []


def test_an_enqueue_follows_the_choice_of_each_class(app):
    task, received = declare(app, tuple[Keys, WideKeys, Allowing])
    others = {"inner": Model(id=1), "more": 2}, Allowing(more=2)
    with pytest.raises(InvalidPayload, match=r"value\.0\.\*: Unknown field"):
        task.enqueue(({"id": 1, "more": 2}, *others))
    task.enqueue(value := ({"id": 1}, *others))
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
