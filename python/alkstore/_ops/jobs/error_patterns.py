"""Tells an ID from an error code, by comparing the errors of many jobs.

No rule can do so for a single error: 40021 may be an order or a code. Among errors of the same
shape, a word that varies from job to job is an ID, and a word with a few repeated values tells
errors apart. A pattern is an error whose IDs are replaced by `ID`.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator

ID = "\N{HORIZONTAL ELLIPSIS}"  # differs from the "..." of _jobs_by_error, which is ordinary text

# A word includes the punctuation of paths, addresses and base64. Scripts without spaces form words
# of their own. Splitting a text gives its shape at the even positions, and its words in between.
_WORD = re.compile(rf"({ID}|[-+./@%~#$*\\_0-9A-Za-z\u00c0-\u052f]+|[^\W\0-\u052f]+)")
_FEW_NUMBERS = 5
_FEW_WORDS = 20  # without a digit, which are more often a part of the sentence
_MAX_TEXTS = 10_000  # that are compared at once, which limits the memory

type _Errors = list[tuple[list[str], int]]  # the words of each error, and its number of jobs


def count_patterns(errors: Iterable[tuple[str, int]]) -> Counter[str]:
    """Add up the jobs of each pattern. Of very many patterns, the rarest may be left out."""
    counts = Counter[str]()
    for text, jobs in errors:
        counts[text] += jobs
        if len(counts) >= _MAX_TEXTS:
            counts = Counter(dict(_merge(counts).most_common(_MAX_TEXTS // 2)))
    return _merge(counts)


def pattern_finder(patterns: Iterable[str]) -> Callable[[str], str]:
    """Return a function that gives the pattern that a text matches, or else the text."""
    known = {pattern for pattern in patterns if ID in pattern}
    by_shape = defaultdict[str, set[tuple[int, ...]]](set)  # the positions of the IDs
    for parts in map(_WORD.split, known):
        by_shape[ID.join(parts[::2])].add(tuple(n for n, part in enumerate(parts) if part == ID))

    def find(text: str) -> str:
        parts, candidates = _WORD.split(text), []
        for positions in by_shape.get(ID.join(parts[::2]), ()):
            hidden = parts.copy()
            for n in positions:
                hidden[n] = ID
            candidates.append("".join(hidden))
        return min(known.intersection(candidates), default=text)

    return find


def _merge(counts: Counter[str]) -> Counter[str]:
    by_shape = defaultdict[str, _Errors](list)
    for text, jobs in counts.items():
        parts = _WORD.split(text)
        by_shape[ID.join(parts[::2])].append((parts[1::2], jobs))
    merged = Counter[str]()
    for shape, errors in by_shape.items():
        template = shape.replace("{", "{{").replace("}", "}}").replace(ID, "{}")
        merged.update({template.format(*words): jobs for words, jobs in _split_by_codes(errors)})
    return merged


def _split_by_codes(errors: _Errors) -> Iterator[tuple[list[str], int]]:
    """Yield the words of each pattern, and its number of jobs.

    Each part is examined again, because one error may have a code where another has an ID.
    """
    pending = [(errors, set[int]())]
    while pending:
        errors, earlier_ids = pending.pop()
        columns = [Counter[str]() for _ in errors[0][0]]
        for words, jobs in errors:
            for column, word in zip(columns, words, strict=True):
                column[word] += jobs
        varying = {n for n, column in enumerate(columns) if len(column) > 1}
        ids = {n for n in varying if _is_id(columns[n], was_id=n in earlier_ids)}
        if codes := sorted(varying - ids):
            parts = defaultdict[tuple[str, ...], _Errors](list)
            for words, jobs in errors:
                parts[tuple(words[n] for n in codes)].append((words, jobs))
            pending += ((part, ids) for part in parts.values())
        else:
            pattern = [ID if n in ids else word for n, word in enumerate(errors[0][0])]
            yield pattern, sum(jobs for _, jobs in errors)


def _is_id(values: Counter[str], *, was_id: bool) -> bool:
    """True if most jobs have a rare value, and there are more than a few of those.

    A value is rare if fewer jobs have it than the square root of all. A part of the errors may be
    too small to show that, so an ID stays one while no value repeats.
    """
    jobs = values.total()
    if ID in values or (was_id and len(values) == jobs):
        return True
    rare = [word for word, count in values.items() if count**2 < jobs or "..." in word]
    numbers = [word for word in rare if re.search("[0-9@]", word)]
    are_many = len(numbers) > _FEW_NUMBERS or len(rare) > _FEW_WORDS
    return are_many and sum(values[word] for word in rare) > jobs / 2
