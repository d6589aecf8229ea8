"""Invalid JSON text is refused with its cause, line and column."""

from __future__ import annotations

import asyncio

import pytest

import alkstore
from alkstore import InvalidPayload, RawJson
from alkstore.calls.payloads import syntax_problem

PROBLEMS = {
    " ": "the text is empty at line 1, column 1",
    '{"a": [1,\n 2, ]}': "trailing comma at line 2, column 3",
    '{"é": 1,}': "trailing comma at line 1, column 8",
    '{"a": 1\n': "unexpected end of the text at line 1, column 8",
    '{"a": 1\n "b": 2}': "expected ',' or a closing bracket at line 2, column 2",
    "{a: 1}": "expected a key in double quotes at line 1, column 2",
    '{"a" 1}': "expected ':' after the key at line 1, column 6",
    "{'a': 1}": "strings need plain double quotes (\"), found ' at line 1, column 2",
    '["NaN\\"", -Infinity]': "-Infinity is not a JSON number at line 1, column 11",
    "[None]": "expected null instead of None at line 1, column 2",
    "// note\n1": "comments are not allowed at line 1, column 1",
    "```json\n1": "unexpected Markdown code fence at line 1, column 1",
    "\ufeff1": "unexpected byte order mark at line 1, column 1",
    "[1,\xa02]": "unexpected character U+00A0 at line 1, column 4",
    '"C:\\Users"': "invalid backslash escape in a string at line 1, column 4",
    '"a\nb"': "unescaped line break or control character in a string at line 1, column 3",
    '["a': "unterminated string at line 1, column 2",
    " " * 300 + "[1,]": "trailing comma at line 1, column 303",
    "1 2": "unexpected text after the end of the value at line 1, column 3",
}
TRAILING_COMMA = "is not valid JSON: trailing comma at line 1, column 3$"


def test_each_syntax_error_is_reported_with_its_position(store):
    for text, problem in PROBLEMS.items():
        with pytest.raises(InvalidPayload) as raised:
            store.queue("q").enqueue(RawJson(text))
        assert str(raised.value) == f"invalid_payload: the payload is not valid JSON: {problem}"


def test_every_call_that_takes_json_text_reports_the_syntax_error(store, target):
    bad, queue, stream = RawJson("[1,]"), store.queue("q"), store.stream("s")

    async def enqueue_async():
        async with alkstore.open_async(target) as other, other.transaction() as tx:
            await other.queue("q").enqueue(bad, tx=tx)

    for call in (
        lambda: store.outbox("o").enqueue(bad),
        lambda: stream.publish(bad),
        lambda: store.notify("c", bad),
        lambda: store.schedule("s", "@every 1h", "q", bad),
        lambda: asyncio.run(enqueue_async()),
    ):
        with pytest.raises(InvalidPayload, match=f"the payload {TRAILING_COMMA}"):
            call()
    for add_batch in (queue.enqueue_batch, stream.publish_batch):
        with pytest.raises(InvalidPayload, match=f"payload 2 of 3 {TRAILING_COMMA}"):
            add_batch([1, bad, 3])
    assert (queue.claim_one("w"), stream.read_after(0)) == (None, [])


def test_valid_json_that_python_cannot_decode_is_not_a_syntax_error():
    for text in ("1" * 5000, "1e400", '"\\ud800"', "[" * 100_000 + "]" * 100_000):
        assert syntax_problem(text) is None
