"""The commands for streams: streams, publish, tail and trim."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO

import pytest

import alkstore
from tests.python.helpers.clock import Clock
from tests.python.helpers.commands import Command, feed, objects


@pytest.fixture
def offsets(store: alkstore.Store, clock: Clock) -> list[int]:
    """The offsets of four events in stream orders. Consumer billing has read two, and mail all."""
    orders = store.stream("orders")
    orders.subscribe("billing")
    store.stream("audit").subscribe("late")
    orders.publish_batch([{"id": 1}, {"id": 2}])
    clock.advance(60)
    orders.publish_batch([{"id": 3}, "ü \x1b"])
    clock.advance(20)
    offsets = [event.offset for event in orders.read_after(0)]
    orders.save_offset("billing", offsets[1])
    orders.subscribe("mail", after=offsets[3])
    return offsets


def test_streams_lists_each_consumer_and_its_lag(command: Command, offsets: list[int]) -> None:
    status, output, error = command("streams")
    assert (status, error) == (0, "")
    assert [line.split() for line in output.splitlines()] == [
        ["STREAM", "LAST", "PUBLISHED", "CONSUMER", "OFFSET", "LAG", "OLDEST"],
        ["audit", "-", "-", "late", "0", "-", "-"],
        ["orders", str(offsets[3]), "20s", "ago", "billing", str(offsets[1]), "2", "20s"],
        ["orders", str(offsets[3]), "20s", "ago", "mail", str(offsets[3]), "-", "-"],
    ]


def test_streams_prints_json(command: Command, offsets: list[int]) -> None:
    status, output, error = command("streams", "--json")
    assert (status, error) == (0, "")
    audit, billing, mail = objects(output)
    first, last = "2001-09-09T01:46:40Z", "2001-09-09T01:47:40Z"
    assert billing == {
        "stream": "orders",
        "first_offset": offsets[0],
        "last_offset": offsets[3],
        "first_published_at": first,
        "last_published_at": last,
        "consumer": "billing",
        "event_offset": offsets[1],
        "saved_at": "2001-09-09T01:48:00Z",
        "lag": 2,
        "oldest_unread_at": last,
    }
    assert (audit["last_offset"], mail["lag"], mail["oldest_unread_at"]) == (None, 0, None)


def test_streams_reports_that_there_are_no_streams(command: Command, store: alkstore.Store) -> None:
    assert command("streams") == (0, "no streams\n", "")
    assert command("streams", "--json") == (0, "", "")


def test_streams_lists_a_stream_without_consumers(
    command: Command, store: alkstore.Store, clock: Clock
) -> None:
    store.stream("s").publish(1)
    last = store.stream("s").last_offset()
    _, output, _ = command("streams")
    assert output.splitlines()[1].split() == ["s", str(last), "now", "-", "-", "-", "-"]


def test_publish_takes_json_from_an_argument_or_standard_input(
    command: Command, store: alkstore.Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert command("publish", "orders", '{"id":  1}') == (0, "", "")
    feed(monkeypatch, b'{"id":\n2}\n')
    assert command("publish", "orders", "-") == (0, "", "")
    status, output, error = command("publish", "orders", "x")
    assert (status, output) == (1, "")
    assert error.startswith("alkstore: invalid_payload: ")
    events = store.stream("orders").read_after(0)
    assert [event.payload_text for event in events] == ['{"id":  1}', '{"id":\n2}']


@pytest.mark.slow
def test_trim_deletes_events_and_prints_their_number(
    command: Command, store: alkstore.Store, offsets: list[int]
) -> None:
    assert command("trim", "orders", "--to", str(offsets[0])) == (0, "events deleted: 1\n", "")
    assert command("trim", "orders") == (0, "events deleted: 1\n", "")
    assert objects(command("trim", "orders", "--json")[1]) == [{"stream": "orders", "trimmed": 0}]


@contextmanager
def tail(target: str, *more: str) -> Iterator[IO[str]]:
    """Run `alkstore tail` and yield its output. On exit, interrupt it as Ctrl-C does."""
    command = [sys.executable, "-m", "alkstore", "tail", "orders", "--url", target, *more]
    with subprocess.Popen(command, text=True, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout is not None
            yield process.stdout
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 128 + signal.SIGINT
        finally:
            process.kill()


@pytest.mark.slow
def test_tail_prints_events_after_an_offset_and_follows_the_stream(
    target: str, store: alkstore.Store, offsets: list[int]
) -> None:
    orders = store.stream("orders")
    with tail(target, "--from", str(offsets[1])) as output:
        assert output.readline() == f'{offsets[2]}  2001-09-09 01:47:40 UTC  {{"id": 3}}\n'
        assert output.readline() == f'{offsets[3]}  2001-09-09 01:47:40 UTC  "ü \\u001b"\n'
        orders.publish({"id": 5})
        last = orders.last_offset()
        assert output.readline() == f'{last}  2001-09-09 01:48:00 UTC  {{"id": 5}}\n'


@pytest.mark.slow
def test_tail_prints_json(target: str, store: alkstore.Store, offsets: list[int]) -> None:
    with tail(target, "--from", "start", "--json") as output:
        [event] = objects(output.readline())
    assert event == {
        "stream": "orders",
        "event_offset": offsets[0],
        "payload": '{"id": 1}',
        "published_at": "2001-09-09T01:46:40Z",
    }


@pytest.mark.slow
def test_tail_starts_at_the_end_by_default(
    target: str, store: alkstore.Store, offsets: list[int]
) -> None:
    """Only its output shows that it has started, so publish events until it prints one."""
    orders = store.stream("orders")
    with tail(target) as output:
        os.set_blocking(output.fileno(), False)
        while not (line := output.readline()):
            orders.publish("new")
        os.set_blocking(output.fileno(), True)
    assert line.endswith('"new"\n')
    assert int(line.split()[0]) > offsets[3]


@pytest.mark.parametrize("place", ["-1", "x", ""])
def test_tail_refuses_an_invalid_starting_offset(
    command: Command, store: alkstore.Store, place: str
) -> None:
    status, _, error = command("tail", "orders", f"--from={place}")
    assert status == 2
    assert "expected 'start', 'end' or an offset" in error
