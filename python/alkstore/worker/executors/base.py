"""The interface between the dispatcher and the code that runs handlers."""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextlib import AbstractContextManager
from typing import Any

from ...consume.claimed_job import ClaimedJob
from ...engines.base_store import BaseStore


class Executor(ABC):
    """Runs handlers, and reports exactly one `Outcome` for each job through a callback.

    The callback may be called from any thread. An outcome holds the error as text, so an executor
    does not have to run the handler in this process.

    An executor does not claim, send heartbeats, ack, or limit concurrency. If it can interrupt a
    handler, it enforces `timeout_s`. Otherwise the dispatcher abandons the job and retries it.
    """

    store: BaseStore[Any]
    """The store that this executor's jobs are bound to, which makes `job.ack()` sync or async."""

    @abstractmethod
    def running(self) -> AbstractContextManager[None]:
        """Start the executor for a block. Leaving it must not wait long for running handlers."""

    @abstractmethod
    def submit(self, claimed: ClaimedJob) -> None:
        """Start a job's handler without blocking. Any thread may call this."""

    @abstractmethod
    def cancel_all(self) -> None:
        """Interrupt the running handlers if possible, because the drain period is over."""
