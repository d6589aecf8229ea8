"""Lists of job IDs that can be longer than memory allows."""

from __future__ import annotations

import sqlite3
from array import array
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from itertools import islice
from tempfile import SpooledTemporaryFile
from typing import IO

_CHUNK = 1000  # IDs
_ID_BYTES = array("q").itemsize
_IN_MEMORY = 1 << 20  # bytes


class IdSpool:
    """Job IDs in the order in which they were added. Add all IDs before iterating."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._length = 0

    def extend(self, job_ids: Iterable[int]) -> None:
        remaining = iter(job_ids)
        while chunk := array("q", islice(remaining, _CHUNK)):
            self._file.write(chunk)
            self._length += len(chunk)
        self._file.flush()  # a full disk must fail here, before the caller commits

    def __len__(self) -> int:
        return self._length

    def __iter__(self) -> Iterator[int]:
        self._file.seek(0)
        while chunk := self._file.read(_CHUNK * _ID_BYTES):
            yield from array("q", chunk)


@contextmanager
def id_spool() -> Iterator[IdSpool]:
    """Create an empty spool, which moves to a temporary file when it exceeds 1 MiB."""
    with SpooledTemporaryFile(_IN_MEMORY) as file:
        yield IdSpool(file)


def sorted_ids(job_ids: Iterable[int], *, descending: bool) -> Iterator[int]:
    """Yield each ID once. They are sorted in a temporary database on disk."""
    with closing(sqlite3.connect("")) as scratch:
        scratch.execute("CREATE TABLE job (id INTEGER PRIMARY KEY)")
        scratch.executemany("INSERT OR IGNORE INTO job VALUES (?)", zip(job_ids))
        rows = scratch.execute(f"SELECT id FROM job ORDER BY id {'DESC' if descending else 'ASC'}")
        yield from (job_id for (job_id,) in rows)
