"""Builds Django's TaskResult from a job's status and history."""

from __future__ import annotations

from typing import Any


def supports_get_result(backend: Any) -> bool:
    return True


def get_result(backend: Any, result_id: object, task: Any = None) -> Any:
    raise NotImplementedError
