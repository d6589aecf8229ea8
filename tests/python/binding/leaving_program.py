"""Leaves a loop, a block or a long call in each ordinary way. test_leaving.py runs it.

    python -m tests.python.binding.leaving_program TARGET

Each cell of the table is a forked process with its own names. Its last step is the interpreter's
normal exit. The program prints a line for each cell, with whatever that cell has left behind.
"""

import asyncio
import os
import shutil
import signal
import sys
import threading
from contextlib import aclosing, nullcontext, suppress
from traceback import extract_stack

import django
from django.conf import settings
from psycopg.conninfo import conninfo_to_dict

import alkstore
import alkstore.worker
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

AT_ONCE, HANG_S = 4, 90
ITEMS, LAST = 30, 10  # A loop is left in its body at item LAST, or when idle after all ITEMS.
LOOPS, BLOCKS, CALLS = ("queue", "stream", "listen"), ("lock", "tx"), ("schedules", "outbox")
WAYS = {
    "stop": LOOPS,
    "stop-idle": LOOPS + CALLS,
    "break": LOOPS + BLOCKS,
    "raise": LOOPS + BLOCKS,
    "interrupt": LOOPS + BLOCKS,
    "interrupt-idle": LOOPS + CALLS,
}
SYNC_WAYS = WAYS | {
    "exit": LOOPS + BLOCKS,  # without closing the store
    "exit-kept": LOOPS,  # while the iterator is in a variable; only the exit is promised
}
ASYNC_WAYS = WAYS | {
    "break-kept": LOOPS,
    "break-aclosing": LOOPS,
    "cancel": LOOPS + BLOCKS,
    "cancel-idle": LOOPS + CALLS,
    "cancel-unawaited": LOOPS,  # as in a lifespan that closes the store at once
    "cancel-unawaited-idle": LOOPS,
}
DJANGO_WAYS = {way: SYNC_WAYS[way] for way in ("raise", "stop-idle", "exit-kept")}
TABLE = [
    (kind, holder, way)
    for kind, ways in {"sync": SYNC_WAYS, "async": ASYNC_WAYS, "django": DJANGO_WAYS}.items()
    for way, holders in ways.items()
    for holder in holders
]
kept = []


class OwnError(Exception):
    """The program's own error."""


class Cell:
    def __init__(self, target, kind, holder, way):
        self.kind, self.holder, self.way = kind, holder, way
        self.name = f"{kind} {holder} {way}"
        self.target = target if "://" in target else shutil.copy(target, f"{target} {self.name}")
        self.is_idle = way.endswith("idle")
        self.count = 0
        self.stop, self.reached = alkstore.StopToken(), threading.Event()

    def prepare(self):
        with alkstore.open(self.target) as store, store.transaction() as tx:
            if self.holder == "queue":
                store.queue(self.name).enqueue_batch(range(ITEMS), tx=tx)
            elif self.holder == "stream":
                store.stream(self.name).publish_batch(range(ITEMS), tx=tx)
            elif self.holder == "outbox":
                for item in range(ITEMS):
                    store.outbox(self.name).enqueue(item, tx=tx)
        if self.holder in ("listen", "schedules"):
            threading.Thread(target=self.feed, daemon=True).start()
        if self.is_idle:
            threading.Thread(target=self.leave_when_idle, daemon=True).start()

    def feed(self):
        """Send messages until the loop has enough, or wait until the scheduler leads."""
        with alkstore.open(self.target) as store:
            if self.holder == "schedules":
                until(lambda: self.select(store, "count(*) FROM @locks WHERE owner = $name"))
                self.reached.set()
            while not self.reached.wait(0.05):
                with store.transaction() as tx:
                    for _ in range(ITEMS):
                        store.notify(self.name, 0, tx=tx)

    def leave_when_idle(self):
        self.reached.wait()
        if self.way == "stop-idle":
            self.stop.set()
        elif self.way == "interrupt-idle" and self.kind == "async":
            # asyncio.run() misses a signal that arrives just before its loop begins to wait.
            self.loop.call_soon_threadsafe(signal.raise_signal, signal.SIGINT)
        elif self.way == "interrupt-idle":
            main = threading.main_thread().ident
            until(lambda: extract_stack(sys._current_frames()[main])[-1].name == "_receive")
            os.kill(os.getpid(), signal.SIGINT)

    def is_time(self):
        """Count an item, and return True if the program now leaves from its body."""
        self.count += 1
        if self.count == (ITEMS if self.is_idle else LAST) or self.holder in BLOCKS:
            self.reached.set()
            return not self.is_idle
        return False

    def leave(self):
        """Leave by a token or an exception. Return True for a `break`."""
        if self.way == "stop":
            self.stop.set()
        elif self.way == "raise":
            raise OwnError
        elif self.way == "interrupt":
            signal.raise_signal(signal.SIGINT)
        elif self.way.startswith("exit"):
            sys.exit()
        return self.way.startswith("break")

    def open_holder(self, store):
        match self.holder:
            case "queue":
                return store.queue(self.name).consume("w", batch=20, stop=self.stop)
            case "stream":
                return store.stream(self.name).consume("c", stop=self.stop)
            case "listen":
                return store.listen(self.name, stop=self.stop)
            case "lock":
                return store.lock(self.name, 600)
            case "tx":
                return store.transaction()
            case "schedules":
                return store.run_schedules(self.stop, owner=self.name, ttl_s=600)
        return store.outbox(self.name).run(lambda _: self.is_time() and None, stop=self.stop)

    def iterator(self, store):
        """Return the loop's iterator. Only some ways keep a reference to it."""
        if self.way.endswith(("kept", "aclosing")):
            kept.append(self.open_holder(store))
            return kept[0]
        return self.open_holder(store)

    def hold(self, store):
        if self.holder in CALLS:
            self.open_holder(store)
        elif self.holder in BLOCKS:
            with self.open_holder(store) as tx:
                if self.holder == "tx":
                    store.queue(self.name).enqueue(1, tx=tx)
                if self.is_time():
                    self.leave()
        else:
            for item in self.iterator(store):
                if self.holder == "queue":
                    item.ack()
                if self.is_time() and self.leave():
                    break

    async def aleave(self):
        is_break = self.leave()
        if self.way.startswith(("cancel", "interrupt")):
            await asyncio.Event().wait()
        return is_break

    async def ahold(self, store):
        if self.holder in CALLS:
            await self.open_holder(store)
        elif self.holder in BLOCKS:
            async with self.open_holder(store) as tx:
                if self.holder == "tx":
                    await store.queue(self.name).enqueue(1, tx=tx)
                if self.is_time():
                    await self.aleave()
        elif self.way.endswith("aclosing"):
            async with aclosing(self.iterator(store)):
                await self.aloop(kept[0])
        else:
            await self.aloop(self.iterator(store))

    async def aloop(self, iterator):
        async for item in iterator:
            if self.holder == "queue":
                await item.ack()
            if self.is_time() and await self.aleave():
                break

    async def arun(self):
        self.loop = asyncio.get_running_loop()
        async with alkstore.open_async(self.target) as store:
            if not self.way.startswith("cancel"):
                await self.ahold(store)
                return
            task = asyncio.create_task(self.ahold(store))
            await asyncio.to_thread(self.reached.wait)
            task.cancel()
            if "unawaited" not in self.way:
                await asyncio.wait([task])

    def run(self):
        signal.alarm(HANG_S)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        self.prepare()
        with suppress(OwnError, KeyboardInterrupt):
            if self.kind == "async":
                asyncio.run(self.arun())
            else:
                store = self.django_store() if self.kind == "django" else alkstore.open(self.target)
                closes = self.kind == "sync" and not self.way.startswith("exit")
                with store if closes else nullcontext():
                    self.hold(store)
        sys.exit(not self.reached.is_set())

    def django_store(self):
        database = {"ENGINE": "django.db.backends.sqlite3", "NAME": self.target}
        if "://" in self.target:
            options = conninfo_to_dict(self.target)
            name = options.pop("dbname")
            database = {"ENGINE": "django.db.backends.postgresql", "NAME": name, "OPTIONS": options}
        settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["alkstore.django"])
        django.setup()
        from alkstore.django import store

        return store

    def select(self, store, query):
        query = query.replace("@", "alkstore." if "://" in self.target else "alkstore_")
        return execute(store, f"SELECT {query}".replace("$name", f"'{self.name}'"))[0][0]

    def leftovers(self, status):
        left = [f"exit status {status}"] if status else []
        if self.way == "exit-kept":
            return left
        with alkstore.open(self.target) as store:
            locks = "name IN ($name, 'stream:' || $name || ':c') OR owner = $name"
            if self.select(store, f"count(*) FROM @locks WHERE {locks}"):
                left.append("a lock")
            jobs = "count(*) FROM @jobs WHERE queue IN ($name, '__alkstore_outbox_' || $name)"
            if self.select(store, f"{jobs} AND state = 'processing'"):
                left.append("claims")
            if self.holder == "tx" and self.select(store, jobs) != int(self.way == "break"):
                left.append("a wrong commit")
            if self.holder == "stream":
                # The event at which the loop was left may be delivered again.
                finished = (ITEMS if self.is_idle else LAST) - 1
                if (
                    self.select(store, "lag FROM @consumers WHERE stream = $name")
                    > ITEMS - finished
                ):
                    left.append("an unsaved offset")
        return left


def main(target):
    alkstore.open(target).close()  # Forking is much cheaper than importing the engine again.
    waiting, running = [*TABLE], {}
    while waiting or running:
        has_scheduler = any(cell.holder == "schedules" for cell in running.values())
        may_start = waiting and not (has_scheduler and waiting[-1][1] == "schedules")  # one leads
        if may_start and len(running) < AT_ONCE:
            cell = Cell(target, *waiting.pop())
            if (pid := os.fork()) == 0:
                cell.run()
            running[pid] = cell
        else:
            pid, status = os.wait()
            cell = running.pop(pid)
            left = cell.leftovers(os.waitstatus_to_exitcode(status))
            print(f"{cell.name}: {', '.join(left) or 'nothing'}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
