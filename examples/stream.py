"""Consume a stream with exactly-once effects, while the consumer processes keep crashing.

    python examples/stream.py
    ALKSTORE_URL=postgresql://localhost/app python examples/stream.py --kills 100

Each order is written and published in one transaction, and every fourth transaction is rolled
back. Two reader processes share one consumer name. In a single transaction, a reader saves its
offset, updates the customer's total and enqueues an email job. The readers are killed repeatedly.

At the end, the totals must match the orders, and each order must have exactly one job. The program
prints a summary and exits with status 1 if that check fails. It uses a temporary SQLite database
unless ALKSTORE_URL is set. Press Ctrl-C to stop early. It removes its data when it exits.
"""

import argparse
import itertools
import os
import random
import secrets
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import alkstore

READER_COMMAND = "reader"  # the argument with which this script starts its reader processes
CUSTOMERS = 5


def main() -> int:
    parser = argparse.ArgumentParser(description="Test a stream consumer while killing readers.")
    parser.add_argument("--kills", type=int, default=20, help="readers to kill (default: 20)")
    kills = parser.parse_args().kills
    stop = alkstore.StopToken.on_signals()  # Ctrl-C does not interrupt a database call
    with tempfile.TemporaryDirectory(prefix="alkstore-stream-") as temp_dir:
        target = os.environ.get("ALKSTORE_URL") or str(Path(temp_dir, "shop.db"))
        try:
            alkstore.install(target)  # does nothing if already installed
            with closing(Shop(target, stop)) as shop:
                shop.run(kills)
                return shop.report()
        except alkstore.AlkstoreError as error:
            raise SystemExit(f"stream: {error}") from error


# -- The reader process ---------------------------------------------------------------------------


def run_reader(name: str) -> None:
    """Process events until SIGTERM. This function is the part to copy."""
    stop = alkstore.StopToken.on_signals()
    with alkstore.open(os.environ["ALKSTORE_URL"], busy_timeout_s=60) as store:
        orders, emails = store.stream(name), store.queue(name)
        while not stop.is_set():
            events = orders.read("totals")
            if not events:
                stop.wait(0.05)
                continue
            with store.transaction() as tx:
                # Save the offset first. This returns False if another reader got these events.
                if orders.save_offset("totals", events[-1].offset, after=events[0].after, tx=tx):
                    for event in events:
                        order = event.payload
                        tx.connection.execute(
                            f"UPDATE {name}_total SET amount = amount + {int(order['amount'])}"
                            f" WHERE customer = {int(order['customer'])}"
                        )
                        emails.enqueue(order, tx=tx)


# -- The producer and the crash test --------------------------------------------------------------


class OrderDeclined(Exception):
    """Raised to roll back an order."""


class Shop:
    """One run of the test. Its tables, stream and queue share a random name."""

    def __init__(self, target: str, stop: alkstore.StopToken) -> None:
        self.target, self.stop = target, stop
        self.store = alkstore.open(target, busy_timeout_s=60)
        self.name = f"alkstore_orders_{secrets.token_hex(4)}"
        self.orders = self.store.stream(self.name)
        self.orders.subscribe("totals")
        self.kills = self.rolled_back = 0
        with self.store.transaction() as tx:
            execute = tx.connection.execute
            execute(f"CREATE TABLE {self.name} (number bigint, customer bigint, amount bigint)")
            execute(f"CREATE TABLE {self.name}_total (customer bigint PRIMARY KEY, amount bigint)")
            for customer in range(CUSTOMERS):
                execute(f"INSERT INTO {self.name}_total VALUES ({customer}, 0)")

    def write_orders(self, stop_writing: alkstore.StopToken) -> None:
        for number in itertools.count(1):
            order = {"number": number, "customer": number % CUSTOMERS, "amount": number * 7 % 100}
            try:
                with self.store.transaction() as tx:
                    values = ", ".join(map(str, order.values()))
                    tx.connection.execute(f"INSERT INTO {self.name} VALUES ({values})")
                    self.orders.publish(order, tx=tx)
                    if number % 4 == 0:
                        raise OrderDeclined
            except OrderDeclined:
                self.rolled_back += 1
            if stop_writing.wait(random.uniform(0, 0.01)):
                return

    def run(self, kills: int) -> None:
        """Kill `kills` readers while orders are being written, then process the rest."""
        stop_writing = alkstore.StopToken()
        readers = [self.start_reader(), self.start_reader()]
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(self.write_orders, stop_writing)
            try:
                while self.kills < kills:
                    self.wait_for_offset(self.orders.last_offset())
                    time.sleep(random.uniform(0, 0.02))  # kill it at a random point
                    victim = readers.pop(0)
                    victim.kill()
                    victim.wait()
                    self.kills += 1
                    print(f"Killed reader {self.kills} of {kills}", flush=True)
                    readers.append(self.start_reader())
                stop_writing.set()
                writing.result()
                self.wait_for_offset(self.orders.last_offset())
            finally:
                stop_writing.set()
                for process in readers:
                    process.terminate()
                    process.wait()

    def start_reader(self) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            [sys.executable, __file__, READER_COMMAND, self.name],
            env=os.environ | {"ALKSTORE_URL": self.target},
            process_group=0,  # only the parent handles Ctrl-C
        )

    def wait_for_offset(self, offset: int) -> None:
        """Wait until the consumer has processed the event at `offset`."""
        while (events := self.orders.read("totals", 1)) and events[0].offset <= offset:
            if self.stop.wait(0.01):
                raise KeyboardInterrupt

    def report(self) -> int:
        """Verify every total and email job, print a summary and return the exit status."""
        with self.store.transaction() as tx:
            rows = tx.connection.execute(f"SELECT number, customer, amount FROM {self.name}")
            orders = rows.fetchall()
            totals = dict(tx.connection.execute(f"SELECT * FROM {self.name}_total").fetchall())
        expected: Counter[int] = Counter()
        for _, customer, amount in orders:
            expected[customer] += amount
        emails = Counter(self.drain_emails())
        problems = [
            f"the total of customer {customer} is {amount}, expected {expected[customer]}"
            for customer, amount in totals.items()
            if amount != expected[customer]
        ]
        numbers = {number for number, *_ in orders}
        problems += [
            f"order {number} has {emails[number]} email jobs"
            for number in sorted(numbers | emails.keys())
            if emails[number] != (number in numbers)
        ]
        print(f"Orders committed    {len(orders):,}")
        print(f"Orders rolled back  {self.rolled_back:,}")
        print(f"Email jobs          {emails.total():,}")
        print(f"Readers killed      {self.kills:,}")
        print(f"Problems            {len(problems):,}", *problems, sep="\n  ")
        return 1 if problems else 0

    def drain_emails(self) -> list[int]:
        """Claim and ack all email jobs, and return their order numbers."""
        emails = self.store.queue(self.name)
        jobs = emails.claim_batch("report", 2**31 - 1)
        emails.ack_batch(jobs)
        return [job.payload["number"] for job in jobs]

    def close(self) -> None:
        with self.store.transaction() as tx:
            tx.connection.execute(f"DROP TABLE {self.name}")
            tx.connection.execute(f"DROP TABLE {self.name}_total")
        self.orders.unsubscribe("totals")
        self.orders.trim_to(self.orders.last_offset())
        self.drain_emails()
        self.store.close()


if __name__ == "__main__":
    if sys.argv[1:2] == [READER_COMMAND]:
        run_reader(*sys.argv[2:])
        sys.exit()
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("stream: interrupted", file=sys.stderr)
        sys.exit(128 + signal.SIGINT)
