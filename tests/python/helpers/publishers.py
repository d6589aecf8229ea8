"""Many transactions that publish on PostgreSQL and end in every way, and their readers."""

from __future__ import annotations

import json
import random
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from threading import Event

import psycopg

from tests.python.helpers.waiting import until

STREAMS = ("one", "two", "three")
PUBLISHERS = 12


@dataclass
class Traffic:
    """What was committed, by publisher and stream in the order of the calls, and what was read."""

    url: str
    transactions: int
    committed: dict[tuple[int, str], list[str]] = field(default_factory=dict)
    read: dict[str, list[str]] = field(default_factory=dict)
    done: Event = field(default_factory=Event)
    ended: int = 0

    def run(self) -> None:
        with ThreadPoolExecutor(PUBLISHERS + len(STREAMS)) as pool:
            readers = [pool.submit(self.follow, stream) for stream in STREAMS]
            try:
                for publisher in [pool.submit(self.publish, n) for n in range(PUBLISHERS)]:
                    publisher.result()
            finally:
                self.done.set()
            for reader in readers:
                reader.result()

    def lost(self) -> set[str]:
        """Events that no reader got."""
        committed = {event for events in self.committed.values() for event in events}
        return committed - {event for events in self.read.values() for event in events}

    # -- those who publish ------------------------------------------------------------------------

    def publish(self, number: int) -> None:
        choose = random.Random(number)
        with psycopg.connect(self.url, autocommit=True) as killer:
            connection = self.connect()
            for transaction in range(self.transactions):
                name = f"{number}.{transaction}"
                events = self.call(connection, choose, name)
                end = choose.choice(["commit"] * 5 + ["prepare", "prepare", "rollback", "kill"])
                if choose.random() < 0.3:
                    self.let_others_end()
                if end == "kill":
                    pid = connection.info.backend_pid
                    killer.execute("SELECT pg_terminate_backend(%s, 60000)", [pid])
                    with suppress(psycopg.OperationalError):
                        connection.commit()
                    connection.close()
                    connection = self.connect()
                elif end == "prepare":
                    last = choose.choice(["COMMIT", "COMMIT", "ROLLBACK"])
                    connection.execute(f"PREPARE TRANSACTION '{name}'".encode())
                    connection.commit()
                    self.let_others_end()
                    killer.execute(f"{last} PREPARED '{name}'".encode())
                    self.note(number, events if last == "COMMIT" else [])
                else:
                    getattr(connection, end)()
                    self.note(number, events if end == "commit" else [])
            connection.close()

    def connect(self) -> psycopg.Connection:
        """One whose transactions can be prepared: a wake would forbid it."""
        return psycopg.connect(self.url, options="-c alkstore.notify=off")

    def call(
        self, connection: psycopg.Connection, choose: random.Random, name: str
    ) -> list[tuple[str, str]]:
        """Publish some events in a transaction, and leave it open; those that it will commit."""
        events: list[tuple[str, str]] = []
        for call in range(choose.randint(1, 4)):
            stream = choose.choice(STREAMS)
            batch = [f"{name}.{call}.{i}" for i in range(choose.choice([1, 1, 3]))]
            undone = choose.random() < 0.2
            if undone:
                connection.execute("SAVEPOINT before")
            connection.execute("SELECT alkstore.publish_batch(%s, %s)", [stream, json.dumps(batch)])
            if choose.random() < 0.2:
                connection.execute("SET CONSTRAINTS ALL IMMEDIATE")
            if undone:
                connection.execute("ROLLBACK TO before")
            else:
                events += [(stream, event) for event in batch]
        return events

    def note(self, number: int, events: Sequence[tuple[str, str]]) -> None:
        for stream, event in events:
            self.committed.setdefault((number, stream), []).append(event)
        self.ended += 1

    def let_others_end(self) -> None:
        """Stay open until a few others have ended, unless all wait for each other."""
        enough = self.ended + 3
        with suppress(AssertionError):
            until(lambda: self.ended >= enough, timeout_s=0.2)

    # -- those who read ---------------------------------------------------------------------------

    def follow(self, stream: str) -> None:
        """Read on from the last offset until all have ended and nothing is left."""
        events = self.read.setdefault(stream, [])
        offset = 0
        with psycopg.connect(self.url, autocommit=True) as connection:
            while True:
                last = self.done.is_set()
                rows = connection.execute(
                    "SELECT event_offset, payload, after"
                    " FROM alkstore.read_stream(%s, after => %s, n => 7)",
                    [stream, offset],
                ).fetchall()
                for event_offset, event, after in rows:
                    assert after == offset < event_offset
                    offset = event_offset
                    events.append(event)
                if last and not rows:
                    return
