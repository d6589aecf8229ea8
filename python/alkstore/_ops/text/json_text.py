"""Reads and searches JSON as text, which may be truncated."""

import json
import re
from collections.abc import Iterator

# A task's name is recognized within this many characters from the start of the payload.
TASK_CHARS = 65536
# Stands for an escaped backslash, so that every remaining backslash starts an escape. JSON text
# cannot contain this control character.
ESCAPED_BACKSLASH = "\x01"

_SHORT_ESCAPES = dict(zip('"/\b\f\n\r\t', '"/bfnrt', strict=True))
_FIRST_KEY = re.compile(r'\s*\{\s*(?=")')
_NEXT_KEY = re.compile(r'\s*,\s*(?=")')
_COLON = re.compile(r"\s*:\s*")
# The JSON for which each piece of a call's punctuation can stand.
_KWARGS = r'\s*,\s*"kwargs"\s*:\s*\{\s*"?'
_CALL_SYNTAX = {
    "(": rf'"\s*,\s*"args"\s*:\s*\[(?:\]{_KWARGS})?|"{_KWARGS}|"(?=\s*\}})',
    "=": r'"\s*:\s*',
    ")": r"\s*[\]}]",
    "\\": r"\\",
}
_CALL_SEPARATOR = rf'(?:\s*,\s*"?|\]{_KWARGS})'
_IN_STRING = r'"[^"\\]*(?:\\.[^"\\]*)*'  # a string without its closing quote
_BETWEEN_STRINGS = rf'^[^"]*(?:{_IN_STRING}"[^"]*)*'  # JSON up to any place outside a string
_STRING_OR_PUNCTUATION = re.compile(rf'({_IN_STRING}"?)|\s*([][{{}}:,])\s*')
_decode = json.JSONDecoder(parse_int=float).raw_decode  # int() rejects very long numbers


def task_name(payload: str) -> str | None:
    """Return the string under the top-level key "task". The payload may be truncated."""
    text = payload[:TASK_CHARS]
    separator = _FIRST_KEY.match(text) if '"task"' in text else None
    try:
        while separator:
            key, end = _decode(text, separator.end())
            if not (colon := _COLON.match(text, end)):
                break
            value, end = _decode(text, colon.end())
            if key == "task":
                return value if isinstance(value, str) else None
            separator = _NEXT_KEY.match(text, end)
    except ValueError, RecursionError:
        pass
    return None


def json_pattern(text: str, *, ignore_case: bool = False) -> str:
    """Return a regular expression for every way in which JSON can spell the text.

    It is valid in Python and PostgreSQL, and applies to JSON that uses ESCAPED_BACKSLASH.
    """
    groups = []
    for character in text:
        cases = letter_cases(character) if ignore_case else [character]
        groups.append("|".join(spelling for case in cases for spelling in _spellings(case)))
    return "".join(f"(?:{group})" for group in groups)


def token_patterns(text: str, *, ignore_case: bool) -> Iterator[tuple[str, str]]:
    """Yield regular expressions for a piece of JSON with any spaces between its tokens.

    The piece may start outside or inside a string. Each reading comes with the expression for the
    JSON before it, so that spaces in strings stay significant. Both apply to JSON as it is stored.
    """

    def spelled(part: str) -> str:
        return "".join(
            re.escape(char) if char in '"\\' else json_pattern(char, ignore_case=ignore_case)
            for char in part
        )

    for quote, start in (("", _BETWEEN_STRINGS), ('"', _BETWEEN_STRINGS + _IN_STRING)):
        parts = _STRING_OR_PUNCTUATION.split(quote + text)  # other text, string, punctuation, ...
        if any(parts[2::3]):
            tokens = r"\s*".join(spelled(part) for part in parts if part)
            yield start, tokens.removeprefix(quote)


def call_pattern(text: str) -> str:
    """Return a regular expression for a task's payload, from a part of its call as lists show it.

    For example, `send(1, to="a")` is stored as {"task":"send","args":[1],"kwargs":{"to":"a"}}.
    It ignores letter case, and applies to the JSON as it is stored.
    """
    return _CALL_SEPARATOR.join("".join(map(_call_character, part)) for part in text.split(", "))


def _call_character(character: str) -> str:
    # Two alternatives that match the same text would double the backtracking for each character.
    pattern = json_pattern(character, ignore_case=True)
    return f"(?:{pattern}|{_CALL_SYNTAX[character]})" if character in _CALL_SYNTAX else pattern


def letter_cases(character: str) -> list[str]:
    """Return a character with its other cases, leaving out longer ones such as SS for ß."""
    cases = {character, character.lower(), character.upper()}
    return sorted(case for case in cases if len(case) == 1)


def _spellings(character: str) -> list[str]:
    units = re.findall("....", character.encode("utf-16-be", "surrogatepass").hex())
    escape = "".join(r"\\u" + re.sub("[a-f]", _either_case, unit) for unit in units)
    spellings = [escape]
    if character in _SHORT_ESCAPES:
        spellings.append(r"\\" + _SHORT_ESCAPES[character])
    if character == "\\":
        spellings.append(ESCAPED_BACKSLASH)
    elif character >= " " and not "\ud800" <= character <= "\udfff":
        spellings.append(re.escape(character))
    return spellings


def _either_case(digit: re.Match[str]) -> str:
    return f"[{digit[0]}{digit[0].upper()}]"
