"""InvalidSpec quotes the spec and gives the format, in the same words on both engines."""

import asyncio
import pickle
from datetime import timedelta

import pytest

import alkstore
from alkstore import InvalidSpec
from alkstore._calls.specs import invalid_spec

FORMAT = "is not a valid schedule. The format is @every"


def test_the_error_quotes_the_spec(store):
    for spec in ("90m", "@every 1h30m", " @every  5m\r\n", "0 3 * * *", timedelta(minutes=90)):
        with pytest.raises(InvalidSpec) as raised:
            store.schedule("s", spec, "q", {})
        assert str(raised.value).startswith(f"invalid_spec: {spec!r} {FORMAT}")
        assert raised.value.spec == (spec if isinstance(spec, str) else repr(spec))
    # A long payload takes another path to the database, and so does a transaction.
    with pytest.raises(InvalidSpec, match=FORMAT), store.transaction() as tx:
        store.schedule("s", "90m", "q", "x" * 5000, tx=tx)


def test_the_error_is_the_same_on_an_async_connection(pg_url):
    from psycopg import AsyncConnection

    async def schedule():
        async with (
            alkstore.open_async(pg_url) as store,
            await AsyncConnection.connect(pg_url) as own,
        ):
            await store.schedule("s", "90m", "q", {}, tx=own)

    with pytest.raises(InvalidSpec, match=FORMAT) as raised:
        asyncio.run(schedule())
    assert raised.value.__cause__.sqlstate == "AK004"


def test_a_long_spec_is_shortened_in_the_message():
    error = invalid_spec("1" * 10_000)
    assert (len(str(error)) < 500, len(error.spec)) == (True, 10_000)


def test_the_error_can_be_pickled():
    for error in (invalid_spec("90m"), invalid_spec(lambda: None), InvalidSpec("by hand")):
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), copy.args, copy.spec) == (InvalidSpec, error.args, error.spec)
