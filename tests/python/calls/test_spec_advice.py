"""InvalidSpec quotes the spec and suggests the valid form, in the same words on both engines."""

import asyncio
import pickle
import random
import re
from datetime import timedelta

import pytest

import alkstore
from alkstore import InvalidSpec
from alkstore._calls.specs import invalid_spec

SUGGESTIONS = {
    "90m": "@every 90m",
    "60m": "@every 1h",
    "@every 1h30m": "@every 90m",
    "1h 30m": "@every 90m",
    "@every 1.5h": "@every 90m",
    "@every 1 hour and 30 minutes": "@every 90m",
    "@EVERY 5M": "@every 5m",
    " @every  5m\r\n": "@every 5m",
    "'@every 5m'": "@every 5m",
    "@every5m": "@every 5m",
    "@every 05m": "@every 5m",
    "every 5 minutes": "@every 5m",
    "every day": "@every 1d",
    "@every 2w": "@every 14d",
    "@every 2000ms": "@every 2s",
    "@hourly": "@every 1h",
    "@daily": "@every 1d",
    "Weekly": "@every 7d",
    timedelta(minutes=90): "@every 90m",
}


def test_the_database_refuses_each_spec_and_accepts_its_suggestion(store):
    for spec, suggestion in SUGGESTIONS.items():
        with pytest.raises(InvalidSpec) as raised:
            store.schedule("s", spec, "q", {})
        assert str(raised.value).startswith(f"invalid_spec: {spec!r} is not a valid schedule. ")
        assert f"Use '{suggestion}'" in str(raised.value)
        assert raised.value.spec == (spec if isinstance(spec, str) else repr(spec))
        store.schedule("s", suggestion, "q", {})
    # A long payload takes another path to the database, and so does a transaction.
    with pytest.raises(InvalidSpec, match="Use '@every 90m'"), store.transaction() as tx:
        store.schedule("s", "90m", "q", "x" * 5000, tx=tx)


def test_the_advice_is_given_on_an_async_connection(pg_url):
    from psycopg import AsyncConnection

    async def schedule():
        async with (
            alkstore.open_async(pg_url) as store,
            await AsyncConnection.connect(pg_url) as own,
        ):
            await store.schedule("s", "90m", "q", {}, tx=own)

    with pytest.raises(InvalidSpec, match="Use '@every 90m'") as raised:
        asyncio.run(schedule())
    assert raised.value.__cause__.sqlstate == "AK004"


@pytest.mark.parametrize(
    ("specs", "reason"),
    [
        (
            ["0 3 * * *", "0 9 * * 1-5", "0 0 1 * *", "0 0 3 * * *", "61 * * * *", "*/0 * * * *"],
            "Cron expressions are not supported. For calendar schedules, see",
        ),
        (["@monthly", "@every 1 month", "@every 2y"], "Months and years are not supported"),
        (["@every 0s", "@every 500ms", "@every 2147483648s"], "from 1 to 2147483647"),
        (["@every 90"], "The unit is missing"),
        (["", "never", "@every -5m", "@every 5x", "1" * 10_000, None, 5], "The format is @every"),
    ],
)
def test_a_spec_without_an_equivalent_gets_the_reason(specs, reason):
    for spec in specs:
        message = str(invalid_spec(spec))
        assert reason in message
        assert "Use '" not in message
        assert len(message) < 500


def test_any_text_gets_a_message_and_every_suggestion_is_valid():
    generator = random.Random(29)
    words = [
        "@every",
        " ",
        " ",
        "*",
        "/",
        ",",
        "-",
        ".",
        "0",
        "1",
        "30",
        "٣",
        "h",
        "m",
        "min",
        "\0",
    ]
    for _ in range(3000):
        spec = "".join(generator.choices(words, k=generator.randint(0, 10)))
        message = str(invalid_spec(spec))
        assert repr(spec) in message
        for suggestion in re.findall("Use '(.*?)'", message):
            assert re.fullmatch("@every [1-9][0-9]*[smhd]", suggestion)


def test_the_error_can_be_pickled():
    for error in (invalid_spec("90m"), invalid_spec(lambda: None), InvalidSpec("by hand")):
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), copy.args, copy.spec) == (InvalidSpec, error.args, error.spec)
