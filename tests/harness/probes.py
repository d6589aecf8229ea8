"""Adds probes to the body of a function: each writes its number to the server log when it runs."""

import re
from collections.abc import Iterator

from pglast.parser import scan

# RAISE LOG survives a rollback, is not sent to the client and leaves FOUND and ROW_COUNT unchanged.
# An argument would take a snapshot, after which SET TRANSACTION fails.
PLPGSQL_PROBE = "RAISE LOG 'probe {}'; "
SQL_PROBE = "SELECT probes.log({}); "
# A function in LANGUAGE sql cannot RAISE, so its probe calls this one.
SETUP = """
    CREATE SCHEMA probes;
    GRANT USAGE ON SCHEMA probes TO PUBLIC;
    CREATE FUNCTION probes.log(number int) RETURNS void
    LANGUAGE plpgsql AS $$ BEGIN RAISE LOG 'probe %', number; END $$;
"""

# Maps the first token of a construct to the token after which the next statement can start. None
# means that it can start immediately. All other constructs end with a semicolon.
_ENDS = {
    **dict.fromkeys(("begin", "else", "exception", "loop")),
    **dict.fromkeys(("if", "elsif", "elseif", "case", "when"), "then"),
    **dict.fromkeys(("for", "foreach", "while"), "loop"),
    "declare": "begin",
    "<<": ">>",
}
_NOT_STATEMENTS = {"declare", "begin", "else", "elsif", "elseif", "when", "exception", "end"}


def statement_offsets(body: str) -> list[int]:
    """Return the offset of each statement in a PL/pgSQL body. A block is not itself counted."""
    tokens = _tokens(body)
    _skip_past("begin", tokens)
    offsets = []
    label = None
    for offset, word in tokens:
        if word != "<<" and word not in _NOT_STATEMENTS:
            offsets.append(offset if label is None else label)  # a label stays with its loop
        label = offset if word == "<<" else None
        if end := _ENDS.get(word, ";"):
            _skip_past(end, tokens)
    return offsets


def _tokens(body: str) -> Iterator[tuple[int, str]]:
    for token in scan(body):
        if token.name not in ("SQL_COMMENT", "C_COMMENT"):
            yield token.start, body[token.start : token.end + 1].lower()


def _skip_past(end: str, tokens: Iterator[tuple[int, str]]) -> None:
    depth = 0  # a CASE expression has THENs of its own
    for _, word in tokens:
        if word == end and (end != "then" or depth == 0):
            return
        depth += (word == "case") - (word == "end")


def insert(body: str, probe: str, numbers: dict[int, int]) -> str:
    """The body with a probe at each offset of `numbers`. Line numbers stay as they are."""
    for offset in sorted(numbers, reverse=True):
        body = body[:offset] + probe.format(numbers[offset]) + body[offset:]
    return body


def logged(log: str) -> set[int]:
    """The numbers of the probes that ran, according to a server log."""
    return {int(number) for number in re.findall(r"LOG:  probe (\d+)$", log, re.MULTILINE)}
