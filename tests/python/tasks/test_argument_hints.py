"""A task's arguments keep their named time zones, and a model's unset fields stay unset."""

import dataclasses
import json
from collections import OrderedDict, deque
from datetime import UTC, datetime, time, timedelta, timezone
from typing import Annotated, NamedTuple
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pytest
from pydantic import AfterValidator, BaseModel, Field, RootModel

from alkstore.testing import drain, enqueued

BERLIN, TOKYO = ZoneInfo("Europe/Berlin"), ZoneInfo("Asia/Tokyo")
NINE = datetime(2027, 3, 22, 9, tzinfo=BERLIN)
LATER = datetime(2027, 3, 23, 9, tzinfo=TOKYO)


class Change(BaseModel):
    name: str | None = None
    newsletter: bool = True
    token: UUID = Field(default_factory=uuid4)


class Visit(BaseModel, frozen=True):
    at: datetime = Field(NINE, alias="startsAt")
    remind: bool = True


class Open(BaseModel, extra="allow"):
    __pydantic_extra__: dict[str, datetime]


@dataclasses.dataclass(frozen=True, slots=True)
class Slot:
    at: datetime


class Span(NamedTuple):
    start: datetime
    end: datetime


def declare(app, annotation):
    def function(value):
        received.append(value)

    received = []
    function.__annotations__ = {"value": annotation}
    return app.task(function, name="task"), received


def round_trip(app, annotation, value):
    task, received = declare(app, annotation)
    task.enqueue(value)
    task.enqueue(value=value)
    assert drain(app) == 2
    assert repr(received[0]) == repr(received[1])
    return received[0]


def test_a_week_later_is_the_same_local_time(engine_app):
    restored = round_trip(engine_app, datetime, NINE)
    assert (restored + timedelta(weeks=1)).isoformat() == "2027-03-29T09:00:00+02:00"


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (time, time(8, tzinfo=BERLIN)),
        (datetime, datetime(2030, 10, 27, 2, 30, tzinfo=BERLIN)),
        (datetime, datetime(2030, 10, 27, 2, 30, tzinfo=BERLIN, fold=1)),
        (datetime, datetime(2030, 3, 31, 2, 30, tzinfo=BERLIN)),  # the clocks skip this time
        (datetime, datetime(2030, 1, 1, tzinfo=ZoneInfo("UTC"))),
        (list[datetime | None], [NINE, None, LATER]),
        (deque[datetime], deque([NINE])),
        (tuple[int, datetime], (1, NINE)),
        (frozenset[datetime], frozenset([NINE])),
        (set[Visit], {Visit(startsAt=LATER)}),
        (dict[str, datetime], {"$zone": NINE, '"$zone"': LATER, "$key": LATER, "": NINE}),
        (dict[int, list[Slot]], {2: [Slot(NINE)], 1: [Slot(LATER)]}),
        (OrderedDict[datetime, datetime], OrderedDict({LATER: NINE, NINE: LATER})),
        (Span, Span(NINE, LATER)),
        (Visit, Visit()),
        (Open, Open(at=NINE)),
        (RootModel[list[datetime]], RootModel[list[datetime]]([NINE])),
    ],
)
def test_a_named_zone_is_restored(app, annotation, value):
    assert repr(round_trip(app, annotation, value)) == repr(value)


def test_a_validator_can_replace_the_zone(app):
    in_utc = Annotated[datetime, AfterValidator(lambda at: at.astimezone(UTC))]
    assert round_trip(app, in_utc, NINE).tzinfo is UTC


def test_unset_fields_keep_the_callers_values_and_stay_unset(app):
    value = {"a": ([Change(name="Ada"), Change(newsletter=True)], Visit())}
    restored = round_trip(app, dict[str, tuple[list[Change], Visit]], value)
    changes, visit = restored["a"]
    assert restored == value
    assert [each.model_dump(exclude_unset=True) for each in (*changes, visit)] == [
        {"name": "Ada"},
        {"newsletter": True},
        {},
    ]


def test_the_payload_has_complete_arguments_beside_the_hints(app):
    task, _ = declare(app, Visit)
    hints = {"at": {"$zone": "Europe/Berlin"}, "$unset": ["remind"]}
    hints["$defaults"] = {"remind": 1573839795}  # stored, so no release may compute another
    assert task.get_job(task.enqueue(Visit(startsAt=NINE))).payload == {
        "task": "task",
        "args": [{"startsAt": "2027-03-22T09:00:00+01:00", "remind": True}],
        "kwargs": {},
        "hints": {"args": {"0": hints}},
    }


def test_a_corrected_field_counts_as_set(app):
    class Trip(BaseModel):
        first: Visit = Visit()
        change: Change

    task, received = declare(app, list[Trip])
    job_id = task.enqueue([Trip(change=Change()), Trip(change=Change())])
    payload = task.get_job(job_id).payload
    payload["args"][0][1]["change"]["newsletter"] = False
    payload["args"][0][1]["first"]["startsAt"] = "2027-03-22T10:00:00+01:00"
    assert app.store.queue("default").set_payload(job_id, payload)
    drain(app)
    assert [trip.model_dump(exclude_unset=True) for trip in received[0]] == [
        {"change": {}},
        {"change": {"newsletter": False}, "first": {"at": NINE.replace(hour=10)}},
    ]


def test_a_field_that_was_corrected_in_the_whole_text_counts_as_set(app):
    class Price(BaseModel):
        currency: str = "USD"
        rates: dict[str, int] = {"b": 1, "a": 2}

    task, received = declare(app, Price)
    job_id = task.enqueue(Price())
    text = json.dumps(task.get_job(job_id).payload, sort_keys=True)
    app.store.queue("default").set_payload(job_id, json.loads(text.replace("USD", "EUR")))
    drain(app)
    assert received[0].model_dump(exclude_unset=True) == {"currency": "EUR"}
    assert text.count("USD") == 1  # so removing a private value from the arguments leaves no copy


@pytest.mark.parametrize(
    "value",
    [
        datetime(2030, 1, 2),
        datetime(2030, 1, 2, tzinfo=UTC),
        datetime(2030, 1, 2, tzinfo=timezone(timedelta(hours=2))),
        Change(newsletter=True, token=uuid4()),
    ],
)
def test_other_payloads_have_no_hints(app, value):
    task, _ = declare(app, type(value))
    assert [*task.get_job(task.enqueue(value)).payload] == ["task", "args", "kwargs"]


@pytest.mark.parametrize("inline", [False, True])
def test_every_way_to_enqueue_keeps_the_hints(app, inline):
    app.inline = inline
    task, received = declare(app, datetime)
    task.enqueue_batch([task.prepare(NINE)])
    task.after([task.prepare(NINE)]).enqueue(NINE)
    task.using(unique_key="k", debounce_s=0).enqueue(NINE)
    assert [each["value"].tzinfo for each in enqueued(task)] == [BERLIN] * (0 if inline else 4)
    drain(app)
    assert [each.tzinfo for each in received] == [BERLIN] * 4


@pytest.mark.parametrize("converted", [LATER, datetime(2030, 1, 2, tzinfo=UTC)])
def test_a_repaired_schedule_has_the_hints_of_its_new_call(app, converted):
    old, received = declare(app, datetime)
    old.schedule("key", "@every 1h", NINE)
    app.store.trigger_schedule("task/key")

    @app.task(name="new")
    def new(value: datetime):
        received.append(value)

    new.repair_schedules(old_name="task", convert=lambda schedule: new.prepare(converted))
    app.store.trigger_schedule("new/key")
    drain(app)
    assert [str(each.tzinfo) for each in received] == ["Europe/Berlin", str(converted.tzinfo)]


def run_stored(app, text, hints):
    task, received = declare(app, datetime)
    job_id = app.store.queue("default").enqueue({"task": "task", "args": [text], "hints": hints})
    drain(app)
    return [each.isoformat() for each in received] or task.get_status(job_id).error


def test_an_offset_that_does_not_fit_the_zone_keeps_its_moment(app):
    hints = {"args": {"0": {"$zone": "Asia/Tokyo"}}}
    assert run_stored(app, "2030-01-02T00:00:00Z", hints) == ["2030-01-02T09:00:00+09:00"]


@pytest.mark.parametrize("zone", ["Mars/Olympus", "../zone", "", 7, None, []])
def test_an_unknown_zone_is_refused(app, zone):
    error = run_stored(app, "2030-01-02T00:00:00Z", {"args": {"0": {"$zone": zone}}})
    assert "value has a time zone that this worker does not know" in error


@pytest.mark.parametrize("hints", ["text", [1], {"args": 1}, {"args": {"0": 1, "9": {}}}])
def test_hints_that_describe_no_argument_are_ignored(app, hints):
    assert run_stored(app, "2030-01-02T00:00:00Z", hints) == ["2030-01-02T00:00:00+00:00"]
