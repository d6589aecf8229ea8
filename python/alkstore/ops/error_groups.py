"""The text by which dead jobs are grouped: their error without the parts that vary between jobs.

The patterns run in Python for SQLite, and in the server for PostgreSQL. They name their characters
explicitly, because classes such as `\\w` depend on the engine and its locale. Each starts with a
lookbehind or a fixed text. Otherwise a long word would be scanned again from each of its
characters, in quadratic time.
"""

from __future__ import annotations

import re

# A group's text has at most this many characters. Addresses are replaced in a longer part of the
# line, so that their lengths do not decide where the text is cut.
_GROUP_CHARS = 200
_SEARCHED_CHARS = 4000

# Latin, Greek and Cyrillic. Scripts without spaces are left out, because an address would then
# include the sentence around it.
_LETTER = r"A-Za-z\u00c0-\u052f"
_MAILBOX = rf"[{_LETTER}0-9._+-]"
_LABEL = rf"[{_LETTER}0-9-]"
# Punctuation at the end of a URL belongs to the sentence. \u0025 is the percent sign, which the
# PostgreSQL driver would take for a placeholder.
_URL_END = rf"{_LETTER}0-9/#$&*+=@_~\u0025-"
_URL_REST = rf"[][().,:;!?{_URL_END}]*[{_URL_END}]"

# Each pattern with its replacement, in the order in which they are applied.
_ADDRESSES = (
    (rf"(?<![A-Za-z0-9])[A-Za-z0-9]+://{_URL_REST}", "..."),
    (rf"url: /(?:{_URL_REST})?", "url: ..."),  # requests and urllib3 report only the path
    (rf"(?<!{_MAILBOX}){_MAILBOX}+(?:'{_MAILBOX}+)?@(?:{_LABEL}+[.])+[{_LETTER}]{_LABEL}+", "..."),
)
# Times of day and IDs. An ID contains a digit and has at least four characters, so an HTTP status
# is not matched.
_NUMBERS = "[0-9]+(?::[0-9]+)+|(?<![a-fA-F-])(?=[a-fA-F-]*[0-9])[0-9a-fA-F-]{4,}"


def error_group(error: bytes | None) -> str | None:
    """Return the text by which an error is grouped."""
    if error is None:
        return None
    text = error.partition(b"\n")[0].decode("utf-8", "backslashreplace")[:_SEARCHED_CHARS]
    if "@" in text or "/" in text:
        for pattern, replacement in _ADDRESSES:
            text = re.sub(pattern, replacement, text)
    return re.sub(_NUMBERS, "...", text[:_GROUP_CHARS])


def postgres_error_group(column: str) -> str:
    """Return a PostgreSQL expression that computes `error_group` of a column."""
    line = text = f"left(split_part({column}, chr(10), 1), {_SEARCHED_CHARS})"
    for pattern, replacement in _ADDRESSES:
        text = f"regexp_replace({text}, $re${pattern}$re$, '{replacement}', 'g')"
    text = f"CASE WHEN strpos({line}, '@') + strpos({line}, '/') > 0 THEN {text} ELSE {line} END"
    return f"regexp_replace(left({text}, {_GROUP_CHARS}), '{_NUMBERS}', '...', 'g')"
