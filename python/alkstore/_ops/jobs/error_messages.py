"""Lists the messages of some dead jobs. A message is an error up to its traceback.

The common messages are counted exactly, so that no guess about IDs can hide one. Only the other
jobs are summarized by pattern.
"""

import hashlib
import re
import sqlite3
from array import array
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from itertools import batched
from operator import methodcaller
from typing import NamedTuple

from ..batches.job_batches import sql_ids
from ..views import PREVIEW_CHARS, Views
from .dead_jobs import IDS_PER_QUERY, retrying
from .error_patterns import ID, count_patterns, hide_ids, id_positions, pattern_finder

_LISTED = 10  # exact messages, and as many patterns
_ALWAYS_LISTED = 20  # a further message is listed if one in this many jobs has it
_EXAMPLES = 3
_CANDIDATES = 500  # messages, from which the examples are chosen
_HASH_CHARS = 16
_STACK = re.compile(r"\s*\n(?:[ +|]*(?:Exception Group )?Traceback \(|\s+at )")  # Python or Node.js

# A text from SQLite may be invalid UTF-8, which a temporary database can store only as bytes.
to_bytes = methodcaller("encode", "utf-8", "surrogatepass")
to_text = methodcaller("decode", "utf-8", "surrogatepass")


class Message(NamedTuple):
    """An exact message, a pattern, or with the text None the jobs that have no other entry."""

    text: str | None
    jobs: int
    is_exact: bool = True
    examples: Sequence[str] = ()

    @property
    def key(self) -> str:
        """A short name for URLs, from which `with_message` recognizes the errors."""
        text = self.text or ""
        return _hash(text) + ("" if self.is_exact else id_positions(text))


def count_messages(views: Views, job_ids: Iterable[int], queue: str | None) -> list[Message]:
    """Return the result of `summarize` for these dead jobs."""
    return summarize((text, 1) for _, text in read_messages(views, job_ids, queue))


def summarize(messages: Iterable[tuple[str, int]]) -> list[Message]:
    """List each job once, given messages and their numbers of jobs. A single job needs no list."""
    ranked = """CREATE TABLE ranked AS
        SELECT text, sum(jobs) AS jobs FROM found GROUP BY text ORDER BY 2 DESC, 1"""
    with closing(sqlite3.connect("")) as scratch:  # on disk, because all errors may differ

        def read(where: str) -> Iterator[tuple[str, int]]:
            rows = scratch.execute(f"SELECT text, jobs FROM ranked WHERE {where} ORDER BY rowid")
            return ((to_text(text), jobs) for text, jobs in rows)

        scratch.execute("CREATE TABLE found (text, jobs)")
        found = ((to_bytes(text), jobs) for text, jobs in messages)
        scratch.executemany("INSERT INTO found VALUES (?, ?)", found)
        scratch.execute(ranked)
        [(texts, total)] = scratch.execute("SELECT count(*), coalesce(sum(jobs), 0) FROM ranked")
        is_common = f"jobs > 1 AND (rowid <= {_LISTED} OR jobs * {_ALWAYS_LISTED} >= {total})"
        common = [Message(text, jobs) for text, jobs in read(is_common)]
        counts = count_patterns(read(f"NOT ({is_common})"))
        patterns = dict(sorted(counts.items(), key=lambda item: (-item[1], item[0]))[:_LISTED])
        candidates, pattern_of = defaultdict[str | None, list[str]](list), pattern_finder(patterns)
        for text, _ in read(f"NOT ({is_common}) AND rowid % {texts // _CANDIDATES + 1} = 0"):
            candidates[pattern if (pattern := pattern_of(text)) in patterns else None].append(text)
    listed = common + [
        Message(text, jobs, False, _most_different(candidates[text]))
        if ID in text
        else Message(text, jobs)
        for text, jobs in patterns.items()
    ]
    if others := total - sum(message.jobs for message in listed):
        listed.append(Message(None, others, False, _most_different(candidates[None])))
    return listed if total > 1 else []


def _most_different(texts: Sequence[str]) -> list[str]:
    """Choose a few texts, each as far as possible from the earlier ones, in differing words."""
    words = {text: set(re.findall(r"[^\W_]+", text)) for text in texts}
    chosen = [*texts[:1]]
    while len(chosen) < min(_EXAMPLES, len(texts)):
        others = (text for text in texts if text not in chosen)
        chosen.append(max(others, key=lambda t: min(len(words[t] ^ words[c]) for c in chosen)))
    return chosen


def adds_to(messages: Iterable[Message], heading: str | None) -> bool:
    """True unless the list would only repeat its heading."""
    return any(not message.is_exact or message.text != heading for message in messages)


def message_of(views: Views, job_id: int, queue: str | None, key: str) -> str:
    """Return the text of the `Message` with this key, given one of its jobs."""
    text = next((text for _, text in read_messages(views, [job_id], queue)), "")
    return hide_ids(text, key[_HASH_CHARS:])


def with_message(
    views: Views, job_ids: Iterable[int], queue: str | None, key: str
) -> Iterator[int]:
    """Yield those of the dead jobs that their list counts under the `Message` with this key."""
    digest, positions, job_ids = key[:_HASH_CHARS], key[_HASH_CHARS:], array("q", job_ids)
    listed = count_messages(views, job_ids, queue) if positions else []
    listed_apart = {message.text for message in listed if message.is_exact}
    for job_id, text in read_messages(views, job_ids, queue):
        if text not in listed_apart and _hash(hide_ids(text, positions)) == digest:
            yield job_id


def read_messages(
    views: Views, job_ids: Iterable[int], queue: str | None
) -> Iterator[tuple[int, str]]:
    for part in batched(job_ids, IDS_PER_QUERY, strict=False):
        sql = f"""SELECT job_id, substr(last_error, 1, {PREVIEW_CHARS}) FROM alkstore.dead_jobs
            WHERE job_id IN ({sql_ids(part)}) AND {views.in_queue(queue)}"""
        for job_id, error in retrying(views.rows)(sql, ()):
            yield job_id, message_in(error)


def message_in(error: str | None) -> str:
    """Remove an error's traceback. What remains can have several lines, as pydantic's do."""
    return _STACK.split(error or "", maxsplit=1)[0]


def _hash(text: str) -> str:
    return hashlib.sha256(to_bytes(text)).hexdigest()[:_HASH_CHARS]
