"""Runs random programs of nested blocks, rollbacks, locks and tasks against a model of their rules.

The model has one rule for jobs: a job stays if every block around its enqueue has ended normally.
`python -m tests.model.transactions TARGET SEEDS` runs the programs on Django's store.
"""

import asyncio
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractContextManager, asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from inspect import isawaitable
from itertools import count
from random import Random
from typing import Any

lazy import django
lazy from django.conf import settings
lazy from django.db.transaction import atomic

import alkstore
from alkstore import InvalidOption, LockLost, TransactionAborted
from alkstore.tasks import App
from alkstore.testing import enqueued
lazy from alkstore.django import store as django_store
lazy from tests.python.helpers.django_site import database_settings

MAX_DEPTH = 4


class Rollback(Exception):
    """Raised by a program, and caught just outside the block."""


@dataclass(eq=False)
class Scope:
    """The model of a block."""

    outer: Scope | None
    tx: Any = None
    is_open: bool = True
    has_failed: bool = False
    ended: asyncio.Event = field(default_factory=asyncio.Event)
    tasks: list[asyncio.Task[None]] = field(default_factory=list)  # those that it does not await

    def chain(self) -> list[Scope]:
        return [self, *(self.outer.chain() if self.outer else [])]

    def is_undone(self) -> bool:
        return any(each.has_failed for each in self.chain())


@dataclass(frozen=True)
class Place:
    """Where a step runs."""

    random: Random
    scopes: tuple[Scope, ...] = ()  # around the step or the start of its task, the innermost first
    task: int = 0
    depth: int = 0
    locks: frozenset[str] = frozenset()  # whose `with` blocks are around the step
    is_alone: bool = True  # sync calls cannot wait for other tasks

    def scope(self) -> Scope | None:
        return next((each for each in self.scopes if each.is_open), None)

    def must_not_write(self) -> bool:
        """True if the step's block has rolled back, or one that has ended since the task began."""
        for each in self.scopes:
            if each.is_undone():
                return True
            if each.is_open:
                break
        return False


class Program:
    """One random program. Without `async_store`, it has no tasks and needs no event loop."""

    def __init__(
        self,
        seed: int,
        store: alkstore.Store,
        rival: alkstore.Store,
        *,
        async_store: alkstore.AsyncStore | None = None,
        app: App | None = None,
        other_block: Callable[[], AbstractContextManager[Any]] | None = None,
    ) -> None:
        self.name, self._seed = f"seed-{seed}", seed
        self._store, self._async_store, self._rival = store, async_store, rival
        self._other_block = other_block
        self._numbers = count(1)
        self._jobs: dict[int, Scope | None] = {}
        self._locks: dict[str, list[Scope | None]] = {}  # with the block of each use
        self._steps = [self._enqueue, self._enqueue, self._read, self._block, self._block]
        self._steps += [self._lock, *([self._gather, self._spawn] if async_store else [])]
        if app:
            declare = app.task(name=self.name, queue=f"{self.name}-batches")
            self._task = declare(lambda: None)
            self._task.using(idempotency_key="taken").enqueue()
            self._steps.append(self._refused_batch)
        self._has_batches = app is not None

    async def run(self) -> None:
        place = Place(Random(self._seed))
        for _ in range(2):
            await self._block(place)
        kept = [job for job, scope in self._jobs.items() if not (scope and scope.is_undone())]
        assert sorted(enqueued(self._rival, self.name)) == sorted(kept)
        assert len(enqueued(self._rival, f"{self.name}-batches")) == self._has_batches
        assert [name for name in self._locks if not self._is_free(name)] == []

    async def _body(self, place: Place) -> None:
        place = replace(place, depth=place.depth + 1)
        steps = self._steps if place.depth < MAX_DEPTH else [self._enqueue, self._read]
        for _ in range(place.random.randint(1, 4)):
            await place.random.choice(steps)(place)

    def _any_store(self, place: Place) -> Any:
        if self._async_store and (not place.is_alone or place.random.random() < 0.7):
            return self._async_store
        return self._store

    def _any_tx(self, place: Place, store: Any) -> Any:
        """Return None, or sometimes the `tx` of the step's block if the store accepts it."""
        tx = place.scopes[0].tx if place.scopes and place.scopes[0].is_open else None
        is_accepted = isinstance(tx, alkstore.AsyncTransaction) == (store is self._async_store)
        return tx if is_accepted and place.random.random() < 0.3 else None

    async def _enqueue(self, place: Place) -> None:
        store, job, scope = self._any_store(place), next(self._numbers), place.scope()
        must_fail = place.must_not_write()
        await _result(store.queue(self.name).enqueue(job, tx=self._any_tx(place, store)))
        assert not must_fail, "a task has written after the rollback of its block"
        self._jobs[job] = scope

    async def _refused_batch(self, place: Place) -> None:
        store = self._any_store(place)
        children = [self._task.prepare(), self._task.using(idempotency_key="taken").prepare()]
        tx = self._any_tx(place, store)
        batch = (self._task.using(tx=tx) if tx else self._task).after(children)
        with suppress(InvalidOption):
            await _result(batch.aenqueue() if store is self._async_store else batch.enqueue())
            raise AssertionError("the batch was not refused")

    async def _read(self, place: Place) -> None:
        scope = place.scope()
        own, visible, undone = scope.chain() if scope else [], set(), set()
        for job, written_in in self._jobs.items():
            chain = written_in.chain() if written_in else []
            if written_in and written_in.is_undone():
                undone |= {job} if any(e.has_failed and e.ended.is_set() for e in chain) else set()
            elif all(each in own or each.ended.is_set() for each in chain):
                visible.add(job)
        try:
            found = set(await _result(enqueued(self._any_store(place), self.name)))
        except TransactionAborted:
            if scope and scope.is_undone():  # the task is inside a block that cannot go on
                raise
            raise AssertionError("a read was refused") from None
        assert not found & undone
        assert found >= visible or (scope and scope.is_undone()), f"{visible - found} are missing"

    async def _block(self, place: Place) -> None:
        scope, store = Scope(place.scope()), self._any_store(place)
        fails = place.random.random() < 0.4
        is_other = self._other_block and place.random.random() < 0.5
        block = self._other_block() if self._other_block and is_other else store.transaction()
        inside = replace(place, scopes=(scope, *place.scopes))
        try:
            async with _entered(block) as scope.tx:
                try:
                    await self._body(inside)
                    if fails:
                        await self._leave_tasks_running(inside)
                        raise Rollback
                except BaseException:
                    scope.has_failed = True
                    raise
                finally:
                    scope.is_open = False
        except Rollback:
            pass
        finally:
            scope.ended.set()
            await _all(scope.tasks)
        self._check_locks(place)

    async def _leave_tasks_running(self, place: Place) -> None:
        """Let tasks race with the rollback, as the slower ones of a failed `gather()` do."""
        if self._async_store and place.depth < MAX_DEPTH - 1:
            place.scopes[0].tasks += [self._start(place) for _ in range(place.random.randint(0, 2))]
            await asyncio.sleep(place.random.choice([0, 0.001, 0.005]))

    async def _gather(self, place: Place) -> None:
        await _all([self._start(place) for _ in range(place.random.randint(2, 3))])

    async def _spawn(self, place: Place) -> None:
        """Start a task that begins its work after the end of the block."""
        if place.scopes[0].is_open:
            place.scopes[0].tasks.append(self._start(place, after=place.scopes[0].ended))

    def _start(self, place: Place, after: asyncio.Event | None = None) -> asyncio.Task[None]:
        random, task = Random(place.random.random()), next(self._numbers)
        place = replace(place, random=random, task=task, is_alone=False)

        async def run() -> None:
            if after:
                await after.wait()
            try:
                await self._body(place)
            except alkstore.AlkstoreError as error:
                is_expected = isinstance(error, TransactionAborted | LockLost)
                if not (place.must_not_write() and (is_expected or "has ended" in str(error))):
                    raise

        return asyncio.create_task(run())

    async def _lock(self, place: Place) -> None:
        name = f"{self.name}-{place.task}-{place.random.choice('ab')}"
        if name in place.locks:
            return
        self._locks.setdefault(name, []).append(place.scope())
        async with _entered(self._any_store(place).lock(name, 600)) as lock:
            await self._body(replace(place, locks=place.locks | {name}))
            assert lock.held or place.must_not_write()
        self._check_locks(place)

    def _check_locks(self, place: Place) -> None:
        """A lock lasts until its transaction ends, or the block that has taken it rolls back."""
        if not place.is_alone or (self._rival._calls.SINGLE_WRITER and place.scope()):
            return  # the state may change, or the rival would wait for the write lock
        for name, scopes in self._locks.items():
            lasts = any(s and not s.is_undone() and s.chain()[-1].is_open for s in scopes)
            assert self._is_free(name) != (name in place.locks or lasts), name

    def _is_free(self, name: str) -> bool:
        """Ask on the rival's own connection, whatever blocks are open."""
        execute, calls = self._rival._engine.execute, self._rival._calls
        is_free = execute(calls.boolean("acquire_lock", name=name, owner="rival", ttl_s=60))
        return is_free and execute(calls.boolean("release_lock", name=name, owner="rival"))


async def _result(result: Any) -> Any:
    return await result if isawaitable(result) else result


async def _all(tasks: list[asyncio.Task[None]]) -> None:
    for result in await asyncio.gather(*tasks, return_exceptions=True) if tasks else []:
        if result:
            raise result


@asynccontextmanager
async def _entered(context: Any) -> AsyncIterator[Any]:
    if hasattr(context, "__aenter__"):
        async with context as value:
            yield value
    else:
        with context as value:
            yield value


def run_sync(program: Program) -> None:
    """Run a program without an event loop, which Django would refuse."""
    with suppress(StopIteration):
        program.run().send(None)
        raise AssertionError("a sync program has waited")


def run_on_django(target: str, seeds: int) -> None:
    database = database_settings(target)
    settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["alkstore.django"])
    django.setup()
    with alkstore.open(target) as rival:
        for seed in range(seeds):
            print(f"case: seed {seed}", flush=True)
            run_sync(Program(seed, django_store, rival, other_block=atomic))


if __name__ == "__main__":
    run_on_django(sys.argv[1], int(sys.argv[2]))
