"""Remembers which parts of the SQL a test reaches, and how long the test takes."""

import hashlib
import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

CACHE = Path(__file__).resolve().parents[2] / "build/mutants"


class Reach(NamedTuple):
    parts: set[str]
    seconds: float

    @property
    def deadline_s(self) -> float:
        """The time after which a mutant is taken to hang this test."""
        return 20 + 5 * self.seconds


def cached_reach(sources: str, trace: Callable[[], set[str]]) -> Reach:
    """Call `trace`, unless it has been called for the same text of the SQL and the test."""
    file = CACHE / hashlib.sha256(sources.encode()).hexdigest()
    if not file.exists():
        started_at = time.monotonic()
        parts = sorted(trace())
        CACHE.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps([parts, time.monotonic() - started_at]))
    parts, seconds = json.loads(file.read_text())
    return Reach(set(parts), seconds)
