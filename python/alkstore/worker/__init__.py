"""The worker runtime. Only the names exported here are public."""

from .handlers import Handler
from .worker import Worker

__all__ = ["Handler", "Worker"]
