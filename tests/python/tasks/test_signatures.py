"""Parameters that a decorator supplies, and the annotations of newer Python versions."""

import functools
from sqlite3 import Connection
from uuid import UUID

import pytest

from alkstore import InvalidOption, InvalidPayload
from alkstore.testing import drain, enqueued

ID = UUID(int=7)


def passing_through(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        print("value", kwargs.get("value"), *args, sep="")
        return function(*args, **kwargs)

    return wrapper


def by_keyword(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function(*args, db="db", **kwargs)

    return wrapper


def by_item(function, name="db"):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        kwargs[name] = "db"
        return function(*args, **kwargs)

    return wrapper


def by_default(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        kwargs.setdefault("db", "db")
        return function(*args, **kwargs)

    return wrapper


def by_position(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function("db", *args, **kwargs)

    return wrapper


def by_signature(function):
    @functools.wraps(function)
    def wrapper(first):
        return function(first, "db")

    return wrapper


@pytest.mark.parametrize("supply", [by_keyword, by_item, by_default, by_position, by_signature])
def test_a_decorator_can_supply_a_parameter(app, supply):
    received = []

    def first(db: Connection, value: UUID):
        received.append((value, db))

    def last(value: UUID, db: Connection):
        received.append((value, db))

    task = app.task(passing_through(supply(first if supply is by_position else last)))
    for args in ([], ["7"], [ID, "db"]):
        with pytest.raises(InvalidPayload):
            task.enqueue(*args)
    task.enqueue(ID)
    assert enqueued(task) == [{"value": ID}]
    drain(app)
    assert received == [(ID, "db")]


def test_a_supplied_keyword_can_precede_a_required_parameter(app):
    task = app.task(by_keyword(lambda db, value: None))
    task.enqueue(value=1)
    assert drain(app) == 1


def test_a_marker_of_dependency_injection_needs_no_json_form(app):
    marker = object()

    def task(db: Connection = marker): ...

    app.task(passing_through(task)).enqueue()
    assert drain(app) == 1


@pytest.mark.parametrize("supply", [by_keyword, by_position])
def test_a_decorator_can_supply_the_parameter_of_a_periodic_task(app, supply):
    app.task(supply(lambda db: None), schedule="@every 1h")


def unpacking(function):
    return functools.wraps(function)(lambda *args: function(args[0], *args[1:]))


@pytest.mark.parametrize("decorate", [passing_through, unpacking])
def test_a_pass_through_decorator_keeps_every_check(app, decorate):
    def unsupported(value: Connection | None = None): ...

    with pytest.raises(TypeError, match="cannot restore"):
        app.task(decorate(unsupported)).enqueue()
    function = decorate(lambda value: None)
    with pytest.raises(InvalidOption, match="needs a default"):
        app.task(function, schedule="@every 1h")
    with pytest.raises(InvalidPayload, match="missing a required argument"):
        app.task(function).enqueue()


def declared(app, source):
    """Run source code that older versions of Python cannot, and return its task."""
    names = {"app": app, "__name__": __name__}
    exec(source, names)  # noqa: S102
    return names["task"]


def test_a_generic_task_with_string_annotations(app):
    task = declared(app, "@app.task\ndef task[T: int](rows: 'list[T]'): ...")
    task.enqueue([1])
    with pytest.raises(InvalidPayload):
        task.enqueue(["1"])


DEFERRED = """
from typing import Annotated
from pydantic import Field

@app.task(schedule="@every 1h")
def task(ids: list[UUID] | None = None, n: Annotated[int, Field(lt=LIMIT)] = 0) -> Undefined: ...

from uuid import UUID
LIMIT = 5
"""


def test_unquoted_forward_references(app):
    task = declared(app, DEFERRED)
    task.enqueue([ID], 4)
    assert enqueued(task) == [{"ids": [ID], "n": 4}]
    with pytest.raises(InvalidPayload, match="less than 5"):
        task.enqueue([ID], 5)
    task = declared(app, "@app.task(name='other')\ndef task(order: Undefined): ...")
    with pytest.raises(NameError, match="parameter 'order'"):
        task.enqueue(1)
