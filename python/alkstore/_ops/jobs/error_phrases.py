"""Finds phrases that tell errors apart. They are only suggestions; see suggested_searches.py."""

import re
from collections import defaultdict
from collections.abc import Sequence

# In scripts without spaces, each character counts as a word.
_WORD = r"(?:[0-9A-Za-z\u00c0-\u052f]++|[^\W_])"
# Matches each word. The group has the word with the next one, or is empty at the end of a part.
_PAIR = re.compile(rf"(?=({_WORD}(?:[^\w\n]|_)*+{_WORD})?){_WORD}")
_FRAMES = re.compile(r'Traceback \(most .*|\n([ |]+)File ".*(?:\n\1  .*)*|\n +at .*|\n(?=\n)')
_END_CHARS = 1000  # that are compared at each end of a long error
_SMALLEST_SHARE = 0.05
_MAX_PHRASES = 8
_PHRASE_CHARS = 70


def telling_phrases(errors: Sequence[str]) -> list[str]:
    """Return phrases that some of the errors have and others lack, or else one that all have.

    The count of that one reveals the rare errors that a sample has missed.
    """
    texts = [without_frames(error) for error in errors]
    pairs = _first_pairs(texts)
    chosen: list[frozenset[int]] = []
    for jobs in sorted(pairs, key=len, reverse=True):
        # A phrase that cuts across larger ones is usually data, such as a customer's name.
        if len(jobs) < len(texts) and all(jobs < c or jobs.isdisjoint(c) for c in chosen):
            chosen.append(jobs)
    listed = (chosen or [*pairs])[:_MAX_PHRASES]
    return [_widened(pairs[jobs], [texts[n] for n in sorted(jobs)]) for jobs in listed]


def without_frames(error: str) -> str:
    """Return a line for each part between stack frames and empty lines, with single spaces.

    An unprintable character also ends a line, because nobody could copy it into a search.
    """
    parts = (" ".join(part.split()) for part in _FRAMES.split(error)[::2])  # without the group
    text = "\n".join(dict.fromkeys(filter(None, parts)))
    if len(text) > 2 * _END_CHARS:
        text = f"{text[:_END_CHARS]}\n{text[-_END_CHARS:]}"
    return text.translate({ord(char): "\n" for char in set(text) if not char.isprintable()})


def _first_pairs(texts: Sequence[str]) -> dict[frozenset[int], str]:
    """Map the positions of the texts that share a pair of words to the first such pair."""
    jobs_with = defaultdict[str, set[int]](set)
    for job, text in enumerate(texts):
        for pair in [*filter(None, _PAIR.findall(text))] or re.findall(_WORD, text):
            jobs_with[pair].add(job)
    fewest = max(2, len(texts) * _SMALLEST_SHARE)
    pairs: dict[frozenset[int], str] = {}
    for pair, jobs in jobs_with.items():
        if len(jobs) >= fewest and len(pair) <= _PHRASE_CHARS:
            pairs.setdefault(frozenset(jobs), pair)
    return pairs


def _widened(phrase: str, texts: Sequence[str]) -> str:
    """Add the following words while all the texts have them, so that the phrase reads well."""
    rest = texts[0].partition(phrase)[2].partition("\n")[0]
    for word in re.findall(r"\w+|\W", rest):
        if len(phrase + word) > _PHRASE_CHARS or not all(phrase + word in text for text in texts):
            break
        phrase += word
    return phrase.strip()
