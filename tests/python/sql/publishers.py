"""A PostgreSQL stream workload with concurrent readers and publishers.

The publishers' transactions commit, roll back, use two-phase commit or are killed.
"""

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
    """Runs the workload. `committed` holds events in order by (publisher, stream); `read` by
    stream.
    """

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
        """Return the committed events that no reader received."""
        committed = {event for events in self.committed.values() for event in events}
        return committed - {event for events in self.read.values() for event in events}

    # -- publishers --------------------------------------------------------------------------------

    def publish(self, number: int) -> None:
        rng = random.Random(number)
        with psycopg.connect(self.url, autocommit=True) as killer:
            connection = self.connect()
            for transaction in range(self.transactions):
                name = f"{number}.{transaction}"
                events = self.call(connection, rng, name)
                end = rng.choice(["commit"] * 5 + ["prepare", "prepare", "rollback", "kill"])
                if rng.random() < 0.3:
                    self.let_others_end()
                if end == "kill":
                    pid = connection.info.backend_pid
                    killer.execute("SELECT pg_terminate_backend(%s, 60000)", [pid])
                    with suppress(psycopg.OperationalError):
                        connection.commit()
                    connection.close()
                    connection = self.connect()
                elif end == "prepare":
                    last = rng.choice(["COMMIT", "COMMIT", "ROLLBACK"])
                    connection.execute(f"PREPARE TRANSACTION '{name}'".encode())
                    connection.commit()
                    self.let_others_end()
                    killer.execute(f"{last} PREPARED '{name}'".encode())
                    self.record(number, events if last == "COMMIT" else [])
                else:
                    getattr(connection, end)()
                    self.record(number, events if end == "commit" else [])
            connection.close()

    def connect(self) -> psycopg.Connection:
        """Connect with wake-up notifications off, because NOTIFY prevents PREPARE TRANSACTION."""
        return psycopg.connect(self.url, options="-c alkstore.notify=off")

    def call(
        self, connection: psycopg.Connection, rng: random.Random, name: str
    ) -> list[tuple[str, str]]:
        """Publish events in a transaction and leave it open. Return those that it would commit."""
        events: list[tuple[str, str]] = []
        for call in range(rng.randint(1, 4)):
            stream = rng.choice(STREAMS)
            batch = [f"{name}.{call}.{i}" for i in range(rng.choice([1, 1, 3]))]
            rolled_back = rng.random() < 0.2
            if rolled_back:
                connection.execute("SAVEPOINT before")
            connection.execute("SELECT alkstore.publish_batch(%s, %s)", [stream, json.dumps(batch)])
            if rng.random() < 0.2:
                connection.execute("SET CONSTRAINTS ALL IMMEDIATE")
            if rolled_back:
                connection.execute("ROLLBACK TO before")
            else:
                events += [(stream, event) for event in batch]
        return events

    def record(self, number: int, events: Sequence[tuple[str, str]]) -> None:
        for stream, event in events:
            self.committed.setdefault((number, stream), []).append(event)
        self.ended += 1

    def let_others_end(self) -> None:
        """Wait for three other transactions to end. Time out in case all of them are waiting."""
        enough = self.ended + 3
        with suppress(AssertionError):
            until(lambda: self.ended >= enough, timeout_s=0.2)

    # -- readers -----------------------------------------------------------------------------------

    def follow(self, stream: str) -> None:
        """Read a stream until the publishers have finished and no events are left."""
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
