"""The result types under their import path of 0.1.0. New code imports them from `alkstore`."""

from .calls.transaction import Blocking as Tx
from .calls.transaction import Transaction
from .job import Fired, Job, JobHandle, JobRecord, Swept

__all__ = ["Fired", "Job", "JobHandle", "JobRecord", "Swept", "Transaction", "Tx"]
