"""Ends the claims of dead workers on this machine, so that their jobs restart within seconds.

Only a lock file (lock_files.py) counts as proof. Silence does not, because a worker that is frozen
or cut off may still be running its jobs.

A generated worker ID belongs to one process, so all of its claims end. Live workers may share an ID
that the user chose. Such a worker lists its claims in its file, and only those end.

Workers of different releases read each other's files, so only add to the format.
"""

from __future__ import annotations

import logging
import os
import secrets
import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from ..calls.rows import JOB_COLUMNS
from ..consume.claimed_job import ClaimedJob
from ..engines.interface import Session
from ..errors import StoreClosed, is_missing_privilege
from ..stop import StopToken
from ..store import Store
from ..taskcore.deploy.roster import digest
from ..taskcore.schedules.upkeep import unless_forbidden
from . import lock_files

log = logging.getLogger("alkstore")

_CHECK_S = 1.0
_GRACE_S = 0.5  # for a child's watchdog to kill the commands that its task has started
# The call is repeated after these pauses. It skips locked jobs and unreachable shards, and the dead
# worker's last claim may commit late.
_REPEATS_S = (1.0, 2.0, 5.0, 15.0, 40.0)
_TOUCH_S = 3600.0  # so that the file does not look abandoned
_SPARE_CLAIMS = 100  # how many finished claims a file may list before it is rewritten
_STOP_TIMEOUT_S = 1.0
_CLAIMED_AT = JOB_COLUMNS.index("claimed_at")


class Recovery:
    """The lock file of one run of a worker, and its watch on the others. Raises OSError.

    Args:
        store: The worker's store.
        parent: The directory for the folder of lock files, or None for the default.
        worker_id: The worker's ID.
        queues: The queues in which all claims with this ID are the worker's own.
        scheduler: The name under which the worker leads the schedules, if it may.
    """

    def __init__(
        self,
        store: Store,
        parent: Path | None,
        worker_id: str,
        queues: Iterable[str],
        scheduler: str | None,
    ) -> None:
        self._engine = store._engine
        self._has_scheduler = scheduler is not None
        self._scope = digest((lock_files.machine(), _database(store)))
        self._folder = lock_files.private_folder(parent)
        lock_files.remove_abandoned(self._folder)
        self.file = lock_files.LockFile(
            self._folder / f"{self._scope}-{digest(worker_id)}-{secrets.token_hex(6)}.worker",
            {"worker_id": worker_id, "queues": [*queues], "scheduler": scheduler},
        )
        self._room = _SPARE_CLAIMS
        self._dead: dict[Path, _DeadWorker] = {}

    def record(self, new: list[ClaimedJob], held: Callable[[], Collection[ClaimedJob]]) -> None:
        """List new claims in the file. `held` returns all unsettled claims, including those."""
        self._room -= len(new)
        try:
            if self._room >= 0:
                self.file.append([_listed(new)])
            else:
                self.file.replace([_listed(claims := held())])
                self._room = len(claims) + _SPARE_CLAIMS
        except (OSError, ValueError) as error:  # the disk is full, or the worker has shut down
            self._room = 0
            self._engine.log_throttled("cannot record claims for crash recovery: %s", error)

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Look for dead workers during the block, and before it so that a burst gets their jobs."""
        stop = StopToken()
        self._check(stop)
        thread = threading.Thread(target=self._watch, args=[stop], name="recovery", daemon=True)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join(_STOP_TIMEOUT_S)

    def _watch(self, stop: StopToken) -> None:
        touched_at = time.time()
        while not stop.wait(_CHECK_S):
            self._check(stop)
            if time.time() > touched_at + _TOUCH_S:
                touched_at = time.time()
                with suppress(OSError):
                    os.utime(self.file.path)

    def _check(self, stop: StopToken) -> None:
        known = len(self._dead)
        for path in self._files("") - {self.file.path, *self._dead}:
            with suppress(LookupError, TypeError, ValueError):  # a damaged file proves nothing
                if lines := lock_files.read_if_dead(path):
                    self._dead[path] = _DeadWorker(*lines)
        if len(self._dead) > known:
            stop.wait(_GRACE_S)
        for path, dead in [*self._dead.items()]:
            if stop.is_set() or time.monotonic() < dead.due_at:
                continue
            try:
                self._recover(path, dead)
            except StoreClosed:
                stop.set()
            except Exception as error:  # the file stays, for the next check or another worker
                message = "cannot end the claims of dead worker %s: %s"
                if is_missing_privilege(error.__cause__ or error):
                    log.warning(f"{message}; the role needs grant_worker", dead.id, error)
                    stop.set()
                else:
                    self._engine.log_throttled(message, dead.id, error)

    def _files(self, prefix: str) -> set[Path]:
        with suppress(OSError):
            return set(self._folder.glob(f"{self._scope}-{prefix}*.worker"))
        return set()

    def _recover(self, path: Path, dead: _DeadWorker) -> None:
        if self._files(digest(dead.id)) - self._dead.keys():
            dead.queues = []  # a live worker was given the generated ID
        with self._engine.session() as session:
            dead.end_claims(session, self._engine.is_router)
            if dead.scheduler and self._has_scheduler:
                with unless_forbidden():
                    session.execute(session.calls.boolean("resign_schedules", owner=dead.scheduler))
                dead.scheduler = None
        with suppress(OSError):
            path.unlink()
        if pause_s := next(dead.pauses_s, None):
            dead.due_at = time.monotonic() + pause_s
        else:
            del self._dead[path]


class _DeadWorker:
    def __init__(self, header: dict[str, Any], *lines: list[list[Any]]) -> None:
        self.id: str = header["worker_id"]
        self.queues: list[str] = header["queues"]
        self.scheduler: str | None = header["scheduler"]
        self.due_at = 0.0
        self.pauses_s = iter(_REPEATS_S)
        self._claims = {tuple(claim) for line in lines for claim in line}

    def end_claims(self, session: Session, is_router: bool) -> None:
        """On a router, go on after an error, because only one shard may be down."""
        calls = [session.calls.end_claims(queue, self.id) for queue in self.queues]
        steps = [partial(session.execute, call) for call in calls]
        steps += [partial(self._end_listed, session, claim) for claim in self._claims]
        ended, failure = 0, None
        for step in steps:
            try:
                ended += step()
            except Exception as error:
                failure = error
                if not is_router:
                    break
        if ended:
            log.warning("worker %s has died; claims ended: %d", self.id, ended)
        if failure:
            raise failure

    def _end_listed(self, session: Session, claim: tuple[Any, ...]) -> int:
        queue, job_id, attempt, claimed_at = claim[:4]
        job = session.execute(session.calls.get_job(queue, job_id))
        # Job IDs and attempts repeat in a database that was restored or created again.
        if job and job[_CLAIMED_AT] and job[_CLAIMED_AT].timestamp() == claimed_at:
            return session.execute(session.calls.end_claims(queue, self.id, job_id, attempt))
        self._claims.remove(claim)
        return 0


def _listed(claims: Iterable[ClaimedJob]) -> list[tuple[object, ...]]:
    jobs = (claimed.job for claimed in claims)
    return [(j.queue, j.id, j.attempt, j.claimed_at and j.claimed_at.timestamp()) for j in jobs]


def _database(store: Store) -> object:
    """Identify the database without its credentials, which may differ between workers."""
    engine: Any = store._engine
    if engine.calls.SINGLE_WRITER:
        return os.path.realpath(engine.path)
    from ..engines.postgres.connections import parameters  # psycopg is optional

    given = parameters(str(engine._url))

    def setting(name: str) -> object:
        return given.get(name) or os.environ.get(f"PG{name.upper()}")

    name = given.get("dbname") or os.environ.get("PGDATABASE") or setting("user")
    return *map(setting, ("service", "host", "hostaddr", "port")), name, engine._schema
