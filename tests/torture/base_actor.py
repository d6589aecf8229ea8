"""The base class of the workload processes that use raw SQL."""

import random
import sqlite3
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.torture.database import (
    BATCH_QUEUES,
    DEBOUNCED_QUEUE,
    JOB_TABLE,
    NOTICE_QUEUE,
    QUEUES,
    Driver,
    classify_errors,
    is_disconnect,
    open_driver,
)
from tests.torture.journal import Aborted, Journal


class Actor(ABC):
    """A workload process with its own connection and journal.

    A step that fails is abandoned, and a lost connection is reopened.
    """

    def __init__(
        self,
        engine: str,
        url: str,
        folder: Path,
        name: str,
        queues: Sequence[str] = QUEUES,
        driver: Driver | None = None,
    ) -> None:
        self.engine = engine
        self.url = url
        self.queues = queues
        self.journal = Journal(folder, name)
        self.round = folder.name
        self.rng = random.Random(f"{folder.name} {name}")
        self.driver: Any = driver

    @abstractmethod
    def step(self) -> None: ...

    def connect(self) -> Driver:
        return open_driver(self.url, self.engine)

    def work(self, until: float) -> None:
        self.work_while(lambda: time.time() < until)

    def work_while(self, condition: Callable[[], bool]) -> None:
        while condition():
            try:
                if self.driver is None:
                    self.driver = self.connect()
                self.step()
            except Aborted:
                pass
            except Exception as error:
                if not is_disconnect(error):
                    raise
                if self.driver is not None:  # It may have been another connection that was lost.
                    self.driver.close()
                self.driver = None
                time.sleep(0.1)
            time.sleep(self.rng.choice((0, 0, 0.01, 0.05)))

    def live_job_ids(self) -> list[int]:
        others = (*BATCH_QUEUES, DEBOUNCED_QUEUE, NOTICE_QUEUE)
        sql = f"SELECT id FROM {JOB_TABLE[self.engine]} WHERE id > 0 AND queue NOT IN {others}"
        with classify_errors():
            return [id for (id,) in self.driver.run(sql)]

    def call(self, name: str, action: Callable[[], Any], /, **arguments: Any) -> Any:
        """Run `action`, and record the call and its result in the journal."""
        with self.journal.call(name, **arguments) as outcome, classify_errors():
            outcome["result"] = result = action()
        return result

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Run the block in a transaction, and commit or roll back at random."""
        with classify_errors():
            self.driver.run("BEGIN IMMEDIATE" if self.engine == "sqlite" else "BEGIN")
        self.journal.begin()
        try:
            yield
        except Aborted:
            self.end(keep=False)
            raise
        except BaseException:
            self.journal.transaction = None
            raise
        self.end(keep=self.rng.random() < 0.7)

    def end(self, *, keep: bool) -> None:
        with self.journal.end(keep=keep), classify_errors():
            try:
                if keep:
                    self.commit()
                else:
                    self.driver.run("ROLLBACK")
            except sqlite3.OperationalError:  # A failed COMMIT leaves the transaction open.
                self.driver.run("ROLLBACK")
                raise

    def commit(self) -> None:
        self.driver.run("COMMIT")

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        """Run the block in a savepoint, and roll back to it half of the time."""
        with classify_errors():
            self.driver.run("SAVEPOINT s")
        before, keep = self.journal.calls, self.rng.random() < 0.5
        yield
        if not keep:
            self.journal.roll_back_to(before)
            with classify_errors():
                self.driver.run("ROLLBACK TO SAVEPOINT s")

    def insert_business_rows(self, tokens: list[str]) -> None:
        """Insert marker rows that show the audit whether the current transaction committed."""
        with classify_errors():
            values = ", ".join(f"('{token}')" for token in tokens)
            self.driver.run(f"INSERT INTO business VALUES {values}")

    def pause(self, at_most_s: float) -> None:
        time.sleep(self.rng.random() * at_most_s)
