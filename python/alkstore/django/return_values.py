"""Keeps the return value of a Django task if its queue has history."""

from __future__ import annotations

from typing import Any

from ..job import JobHandle


class ReturnValue:
    def __init__(self, task: Any, job: JobHandle[Any]) -> None: ...
    def returned(self, value: Any) -> None: ...
    def store(self, job: JobHandle[Any]) -> None: ...
