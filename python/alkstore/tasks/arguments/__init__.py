"""Converts a task's arguments to JSON and back, guided by the annotations of its function."""

from .codec import WrongType
from .parameters import Parameters, ReturnValue

__all__ = ["Parameters", "ReturnValue", "WrongType"]
