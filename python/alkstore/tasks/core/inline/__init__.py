"""Inline mode, in which an enqueue call runs the jobs that it has stored."""

from .mode import Inline as Inline
from .mode import Tasks as Tasks
