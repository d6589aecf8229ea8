"""Streams in the reference model, and the stream methods of the SQL drivers."""

import json
from dataclasses import dataclass
from typing import Any

from tests.model import schedules

Row = tuple[Any, ...]


@dataclass
class Event:
    offset: int
    stream: str
    payload: str
    published_at: int


@dataclass
class Consumer:
    offset: int
    saved_at: int


class Streams(schedules.Schedules):
    """The part of the model that implements streams."""

    def __init__(self, now: int) -> None:
        super().__init__(now)
        self.events: list[Event] = []
        self.last_event = 0
        self.consumers: dict[tuple[str, str], Consumer] = {}

    def publish_batch(self, stream: str, payloads: list[str]) -> None:
        for payload in payloads:
            self.last_event += 1
            self.events.append(Event(self.last_event, stream, payload, self.now))

    def subscribe(self, stream: str, consumer: str, after: int | None) -> bool:
        if (stream, consumer) in self.consumers:
            return False
        self.consumers[stream, consumer] = Consumer(after or 0, self.now)
        return True

    def unsubscribe(self, stream: str, consumer: str) -> bool:
        return self.consumers.pop((stream, consumer), None) is not None

    def read_stream(self, stream: str, consumer: str, n: int) -> list[Row]:
        if (stream, consumer) not in self.consumers:
            return []
        after, rows = self.consumers[stream, consumer].offset, []
        for event in self.events:
            if event.stream == stream and event.offset > after:
                rows.append((event.offset, event.payload, after))
                after = event.offset
        return rows[:n]

    def save_offset(self, stream: str, consumer: str, offset: int, after: int | None) -> bool:
        state = self.consumers.get((stream, consumer))
        if state is None or after not in (None, state.offset):
            return False
        state.offset, state.saved_at = offset, self.now
        return True

    def trim_stream(self, stream: str, offset: int | None) -> int:
        limits = [c.offset for (name, _), c in self.consumers.items() if name == stream]
        limits += [] if offset is None else [offset]
        last, before = min(limits, default=0), len(self.events)
        self.events = [e for e in self.events if e.stream != stream or e.offset > last]
        return before - len(self.events)


class Postgres(schedules.Postgres):
    def publish(self, stream: str, payload: str) -> None:
        self.run("SELECT alkstore.publish(%s, %s::text)", stream, payload)

    def publish_batch(self, stream: str, payloads: list[str]) -> None:
        array = f"[{','.join(payloads)}]"
        self.run("SELECT alkstore.publish_batch(%s, %s::text)", stream, array)

    def subscribe(self, stream: str, consumer: str, after: int | None) -> bool:
        sql = "SELECT alkstore.subscribe(%s, %s, %s::bigint)"
        return bool(self.run(sql, stream, consumer, after)[0][0])

    def read_stream(self, stream: str, consumer: str, n: int) -> list[Row]:
        """Return (offset, payload, previous offset) for each unread event."""
        sql = """
            SELECT event_offset, payload::text, after
            FROM alkstore.read_stream(%s, %s, n => %s::bigint)"""
        return self.run(sql, stream, consumer, n)

    def unsubscribe(self, stream: str, consumer: str) -> bool:
        return bool(self.run("SELECT alkstore.unsubscribe(%s, %s)", stream, consumer)[0][0])

    def save_offset(self, stream: str, consumer: str, offset: int, after: int | None) -> bool:
        sql = "SELECT alkstore.save_offset(%s, %s, %s::bigint, %s::bigint)"
        return bool(self.run(sql, stream, consumer, offset, after)[0][0])

    def trim_stream(self, stream: str, offset: int | None) -> int:
        return int(self.run("SELECT alkstore.trim_stream(%s, %s::bigint)", stream, offset)[0][0])

    def assign_offsets(self) -> None:
        """Assign offsets to this transaction's events now, instead of at commit."""
        self.run("SET CONSTRAINTS ALL IMMEDIATE")

    def events(self, stream: str) -> list[Row]:
        sql = """
            SELECT event_offset, payload::text, extract(epoch FROM published_at)::bigint
            FROM alkstore.read_stream(%s, after => 0)"""
        return self.run(sql, stream)

    def consumers(self) -> list[Row]:
        sql = """
            SELECT event_offset, stream, consumer, extract(epoch FROM saved_at)::bigint, lag
            FROM alkstore.consumers ORDER BY stream, consumer"""
        return self.run(sql)


class Sqlite(schedules.Sqlite):
    def publish(self, stream: str, payload: str) -> None:
        self.publish_batch(stream, [payload])

    def publish_batch(self, stream: str, payloads: list[str]) -> None:
        sql = "INSERT INTO alkstore_publish(stream, payload) SELECT ?, value FROM json_each(?)"
        self.run(sql, stream, json.dumps(payloads))

    def subscribe(self, stream: str, consumer: str, after: int | None) -> bool:
        sql = (
            "INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES (?, ?, ?) "
            "RETURNING consumer"
        )
        return bool(self.run(sql, stream, consumer, after))

    def read_stream(self, stream: str, consumer: str, n: int) -> list[Row]:
        """Return (offset, payload, previous offset) for each unread event."""
        sql = """
            SELECT event_offset, payload, after FROM alkstore_unread
            WHERE stream = ? AND consumer = ? LIMIT ?"""
        return self.run(sql, stream, consumer, n)

    def unsubscribe(self, stream: str, consumer: str) -> bool:
        sql = "INSERT INTO alkstore_unsubscribe(stream, consumer) VALUES (?, ?) RETURNING consumer"
        return bool(self.run(sql, stream, consumer))

    def save_offset(self, stream: str, consumer: str, offset: int, after: int | None) -> bool:
        sql = (
            "INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after) "
            "VALUES (?, ?, ?, ?) RETURNING consumer"
        )
        return bool(self.run(sql, stream, consumer, offset, after))

    def trim_stream(self, stream: str, offset: int | None) -> int:
        sql = (
            "INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES (?, ?) "
            "RETURNING (SELECT trimmed FROM alkstore_trimmed)"
        )
        return int(self.run(sql, stream, offset)[0][0])

    def assign_offsets(self) -> None:
        """Do nothing: SQLite assigns offsets when events are published."""

    def events(self, stream: str) -> list[Row]:
        sql = """
            SELECT event_offset, payload, published_at FROM alkstore_events
            WHERE stream = ? ORDER BY event_offset"""
        return self.run(sql, stream)

    def consumers(self) -> list[Row]:
        sql = """
            SELECT event_offset, stream, consumer, saved_at, lag
            FROM alkstore_consumers ORDER BY stream, consumer"""
        return self.run(sql)
