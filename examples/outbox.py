"""Deliver orders to an unreliable HTTP server through a transactional outbox.

    python examples/outbox.py
    ALKSTORE_URL=postgresql://localhost/app python examples/outbox.py --kills 100

Each order is written in the same transaction as its outbox message, and every fourth transaction
is rolled back. A worker process posts the messages to an HTTP server. The server rejects some
requests, fails or hangs after processing others, and is down for a while. The worker is killed
repeatedly. Delivery is at least once, so the server deduplicates requests by idempotency key.

At the end, the server must have accepted each committed order exactly once, and no other order.
The program prints a summary and exits with status 1 if that check fails. It uses a temporary SQLite
database unless ALKSTORE_URL is set. Press Ctrl-C to stop early. It removes its data when it exits.
"""

import argparse
import itertools
import json
import os
import random
import secrets
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import alkstore

TIMEOUT_S = 1.0  # short, like the retry delay, so that the example finishes quickly
WORKER_COMMAND = "worker"  # the argument with which this script starts its worker process


def main() -> int:
    parser = argparse.ArgumentParser(description="Test outbox delivery while killing workers.")
    parser.add_argument("--kills", type=int, default=10, help="workers to kill (default: 10)")
    kills = parser.parse_args().kills
    stop = alkstore.StopToken.on_signals()  # Ctrl-C does not interrupt a database call
    with tempfile.TemporaryDirectory(prefix="alkstore-outbox-") as temp_dir:
        target = os.environ.get("ALKSTORE_URL") or str(Path(temp_dir, "shop.db"))
        try:
            alkstore.install(target)  # does nothing if already installed
            with closing(Shop(target, Receiver(), stop)) as shop:
                shop.run(kills)
                return shop.report()
        except alkstore.AlkstoreError as error:
            raise SystemExit(f"outbox: {error}") from error


# -- The worker process ---------------------------------------------------------------------------


def run_worker(outbox: str, port: str, worker_id: str) -> None:
    """Deliver messages until SIGTERM. This function and post() are the part to copy."""
    stop = alkstore.StopToken.on_signals()

    def deliver(message: alkstore.JobHandle) -> None:
        # A restored SQLite file uses IDs again, so the key also has the time.
        key = f"{outbox}-{message.id}-{message.created_at.timestamp():.0f}"
        try:
            post(int(port), key, message.payload_text)
        except (OSError, HTTPException) as error:
            raise alkstore.Retry(repr(error), delay_s=1) from error

    with alkstore.open(os.environ["ALKSTORE_URL"], busy_timeout_s=60) as store:
        store.outbox(outbox).run(deliver, stop=stop, concurrency=4, worker_id=worker_id)


def post(port: int, key: str, body: str) -> None:
    """Post a message. The key must be the same for every attempt and unique across senders."""
    headers = {"Content-Type": "application/json", "Idempotency-Key": f'"{key}"'}
    with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as http:
        http.request("POST", "/orders", body, headers)
        response = http.getresponse()
        if response.status != 204:
            raise HTTPException(f"{response.status} {response.reason}")


# -- The HTTP server ------------------------------------------------------------------------------


class Receiver:
    """An unreliable HTTP server that deduplicates orders by idempotency key."""

    def __init__(self) -> None:
        self.accepted: dict[str, int] = {}  # order numbers by idempotency key
        self.duplicates = 0
        self.requests = 0
        self._lock = threading.Lock()
        self._serving: threading.Thread | None = None
        self._bind(0)

    def accept(self, key: str, order: int) -> None:
        with self._lock:  # a real server stores the key in the same transaction as the order
            if key in self.accepted:
                self.duplicates += 1
            else:
                self.accepted[key] = order

    def start(self) -> None:
        self._server.server_activate()
        self._serving = threading.Thread(target=self._server.serve_forever, args=[0.05])
        self._serving.start()

    def simulate_outage(self) -> None:
        self.close()
        self._bind(self.port)  # keep the port reserved without listening

    def close(self) -> None:
        if self._serving:
            self._server.shutdown()
            self._serving.join()
            self._serving = None
        self._server.server_close()

    def _bind(self, port: int) -> None:
        receiver = self

        class Request(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                receiver._respond(self)

            def log_message(self, *_: object) -> None:
                pass

        class Server(ThreadingHTTPServer):
            def handle_error(self, *_: object) -> None:
                pass  # the client was killed or timed out

        self._server = Server(("127.0.0.1", port), Request, bind_and_activate=False)
        self._server.server_bind()
        self.port = self._server.server_port

    def _respond(self, request: BaseHTTPRequestHandler) -> None:
        order = json.loads(request.rfile.read(int(request.headers["Content-Length"])))["order"]
        with self._lock:
            self.requests += 1
        behavior = random.choices(["ok", "reject", "error", "hang"], [7, 1, 1, 1])[0]
        if behavior != "reject":
            self.accept(request.headers["Idempotency-Key"], order)
        if behavior == "hang":
            time.sleep(2 * TIMEOUT_S)
        else:
            request.send_response({"ok": 204, "reject": 503, "error": 500}[behavior])
            request.end_headers()


# -- The producer and the crash test --------------------------------------------------------------


class OrderDeclined(Exception):
    """Raised to roll back an order."""


class Shop:
    """One run of the test. Its orders table and its outbox share a random name."""

    def __init__(self, target: str, receiver: Receiver, stop: alkstore.StopToken) -> None:
        self.target, self.receiver, self.stop = target, receiver, stop
        self.store = alkstore.open(target, busy_timeout_s=60)
        self.name = f"alkstore_orders_{secrets.token_hex(4)}"
        self.outbox = self.store.outbox(self.name)
        self.messages: list[int] = []
        self.rolled_back: list[int] = []
        self.kills = 0
        with self.store.transaction() as tx:
            tx.connection.execute(f"CREATE TABLE {self.name} (number bigint PRIMARY KEY)")

    def write_orders(self, stop_writing: alkstore.StopToken) -> None:
        for number in itertools.count(1):
            try:
                with self.store.transaction() as tx:
                    tx.connection.execute(f"INSERT INTO {self.name} VALUES ({number})")
                    # Allow many attempts: every outage and every crash uses some up.
                    message = self.outbox.enqueue({"order": number}, max_attempts=1000, tx=tx)
                    if number % 4 == 0:
                        raise OrderDeclined
            except OrderDeclined:
                self.rolled_back.append(number)
            else:
                self.messages.append(message)
            if stop_writing.wait(random.uniform(0, 0.03)):
                return

    def run(self, kills: int) -> None:
        """Kill `kills` workers while orders are being written, then deliver the rest."""
        self.receiver.start()
        stop_writing = alkstore.StopToken()
        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(self.write_orders, stop_writing)
            try:
                for number in range(kills):
                    with self.start_worker() as process:
                        if number == kills // 2:
                            self.receiver.simulate_outage()
                            self.wait_until(process, self.connection_was_refused)
                            print("Restarting the server after an outage", flush=True)
                            self.receiver.start()
                        threshold = self.receiver.requests + random.randint(1, 20)
                        self.wait_until(
                            process, lambda threshold=threshold: self.receiver.requests >= threshold
                        )
                        time.sleep(random.uniform(0, 0.02))  # kill it at a random point
                        process.kill()
                        self.kills += 1
                        print(f"Killed worker {self.kills} of {kills}", flush=True)
            finally:
                stop_writing.set()
            writing.result()
            with self.start_worker() as process:
                self.wait_until(
                    process, lambda: not any(job.state != "dead" for job in self.undelivered())
                )
                process.terminate()

    @contextmanager
    def start_worker(self) -> Iterator[subprocess.Popen[bytes]]:
        self.worker_id = f"worker {self.kills + 1}"
        process = subprocess.Popen(
            [
                sys.executable,
                __file__,
                WORKER_COMMAND,
                self.name,
                str(self.receiver.port),
                self.worker_id,
            ],
            env=os.environ | {"ALKSTORE_URL": self.target},
            process_group=0,  # only the parent handles Ctrl-C
        )
        try:
            yield process
            process.wait()
        finally:
            process.kill()
            process.wait()

    def wait_until(self, process: subprocess.Popen[bytes], condition: Callable[[], bool]) -> None:
        """Wait for a condition, recovering the jobs of killed workers in the meantime."""
        while not condition():
            self.recover_jobs()
            if self.stop.wait(0.02):
                raise KeyboardInterrupt
            if process.poll() is not None:
                raise SystemExit("outbox: the worker exited unexpectedly")

    def recover_jobs(self) -> None:
        """End the claims of killed workers now, instead of waiting 300 seconds for them to expire.

        This is safe only if you know that the worker is dead, as this test does.
        """
        if self.target.startswith("postgres"):
            sql = "SELECT alkstore.end_claims(%s, %s)"
        else:
            sql = "INSERT INTO alkstore_end_claims(queue, worker_id) VALUES (?, ?)"
        with self.store.transaction() as tx:
            # The server may commit a worker's last claim after the kill, so repeat this for all.
            for number in range(1, self.kills + 1):
                tx.connection.execute(sql, (f"__alkstore_outbox_{self.name}", f"worker {number}"))

    def undelivered(self) -> list[alkstore.JobRecord]:
        """Return the messages that have not been acked yet."""
        jobs = (self.outbox.get_job(message) for message in list(self.messages))
        return [job for job in jobs if job is not None]

    def connection_was_refused(self) -> bool:
        return any("refused" in (job.retry_error or "") for job in self.undelivered())

    def report(self) -> int:
        """Verify every order, print a summary and return the exit status."""
        with self.store.transaction() as tx:
            rows = tx.connection.execute(f"SELECT number FROM {self.name}").fetchall()
        committed = {number for (number,) in rows}
        accepted = Counter(self.receiver.accepted.values())
        problems = [
            f"order {number} was never accepted" for number in sorted(committed - set(accepted))
        ]
        uncommitted = sorted(set(accepted) - committed)
        problems += [f"order {number} was accepted but never committed" for number in uncommitted]
        problems += [
            f"order {number} was accepted {n} times" for number, n in accepted.items() if n > 1
        ]
        problems += [f"message {job.id} is still {job.state}" for job in self.undelivered()]
        print(f"Orders committed        {len(committed):,}")
        print(f"Orders rolled back      {len(self.rolled_back):,}")
        print(f"Requests                {self.receiver.requests:,}")
        print(f"Orders accepted         {accepted.total():,}")
        print(f"Accepted in error       {len(uncommitted):,}")
        print(f"Duplicates ignored      {self.receiver.duplicates:,}")
        print(f"Workers killed          {self.kills:,}")
        print(f"Problems                {len(problems):,}", *problems, sep="\n  ")
        return 1 if problems else 0

    def close(self) -> None:
        self.receiver.close()
        with self.store.transaction() as tx:
            tx.connection.execute(f"DROP TABLE {self.name}")
            for message in self.messages:
                self.outbox.cancel(message, tx=tx)
        self.store.close()


if __name__ == "__main__":
    if sys.argv[1:2] == [WORKER_COMMAND]:
        run_worker(*sys.argv[2:])
        sys.exit()
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("outbox: interrupted", file=sys.stderr)
        sys.exit(128 + signal.SIGINT)
