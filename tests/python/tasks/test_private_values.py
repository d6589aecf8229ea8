"""No error, log line, notice or span quotes a value that alkstore has refused."""

from datetime import date
from traceback import format_exception
from typing import Annotated, Any, Literal
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from pydantic import AfterValidator, BaseModel, Field, PlainSerializer

from alkstore import InvalidPayload, RawJson
from tests.python.tasks.tracing import tracing

__all__ = ["tracing"]  # a fixture

SECRET, NUMBER = "hunter2", 4111111111111111


class Card(BaseModel, extra="forbid"):
    kind: Literal["card"] = "card"
    pins: list[int] = Field([], alias="Pins")


class Cash(BaseModel, extra="allow"):
    kind: Literal["cash"] = "cash"


def quoting(value):
    raise ValueError(f"{value} is weak")


def discreet(value):
    raise ValueError("the password is weak")


REFUSED = [
    (int, SECRET, "value: Input should be a valid integer"),
    (UUID, SECRET, "UUID (got str)"),
    (date, SECRET, "valid date"),
    (Card, {"Pins": [1, SECRET]}, "value.Pins.1: Input should be a valid integer"),
    (Card, {f"{SECRET}@example.org": 1}, "value.*: Unknown field"),
    (Card, {"pin": SECRET}, "value.pin: Unknown field"),
    (dict[str, list[int]] | int, {SECRET: [None]}, "value.*.0: Input should"),
    (dict[int, int], {NUMBER: None}, "value.*: Input should"),
    (dict[int, int], {SECRET: 1}, "value.*.[key]: Input should"),
    (Annotated[Card | Cash, Field(discriminator="kind")], {"kind": SECRET}, "of 'card', 'cash'"),
    (Annotated[str, AfterValidator(quoting)], SECRET, "quoting() raised ValueError"),
    (Annotated[str, AfterValidator(float)], SECRET, "a validator raised ValueError"),
    (Annotated[str, AfterValidator(discreet)], SECRET, "the password is weak"),
    (ZoneInfo, SECRET, "zoneinfo_str"),
]
CHANGED = [
    (Any, {SECRET: (SECRET,)}, "value[*] has the type tuple"),
    (Any, {NUMBER: 1}, "different keys"),
    (Any, {SECRET: object()}, "unknown type: <class 'object'>"),
    (Cash, Cash(**{SECRET: (1,)}), "value.* has the type tuple"),
    (Annotated[str, PlainSerializer(quoting)], SECRET, "`quoting`: ValueError"),
]


def declare(app, annotation, name):
    def function(value, **others: int): ...

    function.__annotations__["value"] = annotation
    return app.task(function, name=name)


def assert_private(text):
    assert SECRET not in text
    assert str(NUMBER) not in text


def refusal(call, *args, **kwargs):
    with pytest.raises(InvalidPayload) as raised:
        call(*args, **kwargs)
    assert_private("".join(format_exception(raised.value)))
    return str(raised.value)


def test_a_worker_reports_the_reason_but_not_the_value(app, tracing, caplog):
    caplog.set_level("DEBUG")
    queue, notices = app.store.queue("default"), []
    app.on_dead(lambda dead: notices.append(dead.last_error))
    for number, (annotation, value, _) in enumerate(REFUSED):
        queue.enqueue({"task": declare(app, annotation, str(number)).name, "args": [value]})
    queue.enqueue_batch([SECRET, {SECRET: 1}, {"task": "0", "kwargs": [SECRET]}])
    app.worker(burst=True).run()
    spans = "".join(span.to_json() for span in tracing[1]())
    errors = [job.last_error for job in queue.dead_jobs()]
    for text in caplog.text, spans, str(errors), str(notices):
        assert "value: Input should be a valid integer" in text
        assert_private(text)
    assert [reason for *_, reason in REFUSED if reason not in caplog.text] == []


def test_an_enqueue_reports_the_reason_but_not_the_value(app):
    for number, (annotation, value, reason) in enumerate(REFUSED + CHANGED):
        assert reason in refusal(declare(app, annotation, str(number)).enqueue, value)
    task, other = declare(app, str, "task"), declare(app, str, "other")
    assert "others.*: Input" in refusal(task.enqueue, "", **{SECRET: SECRET})
    assert "a call of 'other'" in refusal(task.enqueue_batch, [other.prepare(SECRET)])
    assert "type tuple" in refusal(task.enqueue_batch, [(SECRET,)])
    assert "type str" in refusal(task.after, [SECRET])


def test_invalid_json_is_not_quoted(store):
    queue, stream = store.queue("q"), store.stream("s")
    queue.set_history(60)
    queue.enqueue(1)
    job = queue.claim_one("w")
    calls = [queue.enqueue, stream.publish, job.set_progress, job.set_result]
    calls += [
        lambda value: queue.enqueue_batch([1, value]),
        lambda value: stream.publish_batch([1, value]),
        lambda value: queue.replace_job("key", value),
        lambda value: store.schedule("s", "@every 1h", "q", value),
        lambda value: store.notify("c", value),
    ]
    texts = [SECRET, f'["a" "{SECRET}"]', f'"{SECRET}', f'"{SECRET}\\q"', f"{SECRET}\0", [SECRET]]
    for call in calls:
        for value in [*map(RawJson, texts), {SECRET: object()}]:
            refusal(call, value)
        call(
            {SECRET: "\0\ud800"}
        )  # most of PostgreSQL's JSON functions would quote this in an error
