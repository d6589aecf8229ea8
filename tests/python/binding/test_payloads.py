"""Payloads and error texts round-trip unchanged, or both engines reject them in the same way."""

import json
import math
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any, cast

import pytest

import alkstore
from alkstore import InvalidPayload, JobHandle, Queue, RawJson, Store


@pytest.fixture
def queue(store: Store) -> Queue:
    return store.queue("q", max_attempts=1)


def claim(queue: Queue) -> JobHandle:
    handle = queue.claim_one("w")
    assert handle is not None
    return handle


VALUES: dict[str, Any] = {
    "null": None,
    "booleans": [True, False],
    "empty": ["", {}, []],
    "big number": 2**70,
    "past the doubles": 2**53 + 1,
    "floats": [1.0, 1e2, -0.0, 5e-324],
    "unicode": "ÜX-日本-😀",
    "NUL": "a\0b",
    "lone surrogate": "\ud800",
    "all of latin-1": bytes(range(256)).decode("latin-1"),
    "quotes": "q\"'%I$$;--\\ %s %(x)s :x ?",
    "keys": {"b": 1, "a": {"": 2, "\0": 3}},
    "one MiB": "x" * 2**20,
    "900 levels": json.loads("[" * 900 + "]" * 900),
}


def test_payload_values_round_trip(queue: Queue) -> None:
    singles = {name: queue.enqueue(value) for name, value in VALUES.items()}
    in_batch = dict(zip(VALUES, queue.enqueue_batch(VALUES.values()), strict=True))
    handles = {handle.id: handle for handle in queue.claim_batch("w", 99)}
    for name, value in VALUES.items():
        for job_id in (singles[name], in_batch[name]):
            assert handles[job_id].payload == value, name
            assert handles[job_id].payload_text == json.dumps(value), name


CIRCULAR: list[Any] = []
CIRCULAR.append(CIRCULAR)

NOT_JSON: dict[str, Any] = {
    "NaN": math.nan,
    "infinity inside": {"a": [math.inf]},
    "bytes": b"x",
    "a set": {1, 2},
    "an object": object(),
    "bytes as key": {b"a": 1},
    "a number too long for Python": 10**5000,
    "circular": CIRCULAR,
    "raw: nothing": RawJson(""),
    "raw: bytes": RawJson(cast(str, b"1")),
    "raw: not JSON": RawJson("{'a': 1}"),
    "raw: NaN": RawJson("NaN"),
    "raw: two values": RawJson("1, 2"),
    "raw: out of its array": RawJson("1] , [2"),
    "raw: a NUL": RawJson("1\0"),
    "raw: a NUL in a string": RawJson('"\0"'),
    "raw: a lone surrogate": RawJson('"\ud800"'),
}


def test_an_invalid_payload_is_rejected_and_nothing_is_enqueued(queue: Queue) -> None:
    for value in NOT_JSON.values():
        with pytest.raises(InvalidPayload):
            queue.enqueue(value)
        with pytest.raises(InvalidPayload):
            queue.enqueue_batch([1, value, 2])
    assert queue.claim_batch("w", 10) == []


RAW = [
    '{"b":1, "a":[1.0,1e2]}',
    '{"a":1,"a":2}',
    "1180591620717411303424",
    "1e400",
    "-0.0",
    r'"\u0000"',
    r'"\ud800"',
    "null",
    " \n[ 1,2 ]\t\r\n",
    '"ÜX-日本-😀"',
    "[" * 1000 + "]" * 1000,
]


def test_raw_json_round_trips_byte_for_byte(queue: Queue) -> None:
    for text in RAW:
        ids = [queue.enqueue(RawJson(text)), *queue.enqueue_batch([RawJson(text), [1]])]
        assert ids == sorted(ids)
        job = queue.get_job(ids[0])
        assert job is not None
        assert job.payload_text == text
        handles = queue.claim_batch("w", 3)
        assert [handle.payload_text for handle in handles] == [text, text, "[1]"]


def test_a_payload_that_python_cannot_decode_can_be_claimed_and_failed(queue: Queue) -> None:
    digits = "1" * 5000
    queue.enqueue(RawJson(digits))
    handle = claim(queue)
    assert handle.payload_text == digits
    with pytest.raises(InvalidPayload, match="cannot decode the payload of job 1"):
        _ = handle.payload
    assert handle.fail("unreadable")


def test_text_that_is_not_utf8_does_not_stop_a_claim(sqlite_path: Path) -> None:
    with alkstore.open(sqlite_path) as store:
        with closing(sqlite3.connect(sqlite_path)) as connection, connection:
            connection.execute(
                "INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', CAST(x'22ff22' AS TEXT))"
            )
        queue = store.queue("q")
        handle = claim(queue)
        assert handle.payload_text.encode("utf-8", "surrogateescape") == b'"\xff"'
        assert handle.fail()
        assert queue.get_job(handle.id) is not None


ERRORS: dict[str | BaseException, str] = {
    "a\0b": "a",
    "\ud800!": "?!",
    "": "",
    "é" * 10_000_000: "é" * 65536,
    "日本 😀\n": "日本 😀\n",
    KeyError("to"): "'to'",
}


def test_fail_and_retry_accept_any_error_text(queue: Queue) -> None:
    for error, stored in ERRORS.items():
        failed, retried = queue.enqueue_batch([1, 2])
        assert claim(queue).fail(error) is True
        assert claim(queue).retry(error) is True  # its last attempt
        jobs = [queue.get_job(job_id) for job_id in (failed, retried)]
        assert [job and (job.state, job.last_error) for job in jobs] == [("dead", stored)] * 2
        assert jobs[1] is not None
        assert jobs[1].retry_error == stored
