"""Inline mode, in which an enqueue call runs the jobs that it has stored."""

from .mode import Inline, Tasks

__all__ = ["Inline", "Tasks"]
