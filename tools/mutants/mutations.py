"""Finds the conditions that can be changed in the routines, triggers and views of a SQL file."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

SQL = Path(__file__).resolve().parents[2] / "sql"

_DEFINITION = re.compile(
    r"""^CREATE[ ](?:
        OR[ ]REPLACE[ ](?:FUNCTION|PROCEDURE)[ ]alkstore\.(\w+) .*? \$\$ .*? \$\$
      | TRIGGER[ ]IF[ ]NOT[ ]EXISTS[ ](\w+) .*? ;\s*END
      | (?:OR[ ]REPLACE[ ]VIEW[ ]alkstore\.|VIEW[ ]IF[ ]NOT[ ]EXISTS[ ])(\w+) [^;]*)""",
    re.VERBOSE | re.DOTALL | re.MULTILINE,
)
_TERM = re.compile(
    r"\bAND [\w.]+ (?:(?:=|<>|<=|>=|<|>) [\w.]+|IS (?:NOT )?NULL)"
    r"(?=\s*(?:(?:AND|THEN|ORDER|FOR)\b|[;)\n]|$))"
)
_COMPARISON = re.compile(r"(?<= )(?:<=|>=|<|>)(?= [A-Za-z(])")
_OTHER_BOUNDARY = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}


@dataclass(frozen=True)
class Mutant:
    file: Path
    line: int
    column: int
    name: str  # of the routine, trigger or view
    definition: str  # its CREATE statement, without the change
    offset: int  # of `old` in the definition
    old: str
    new: str

    @property
    def place(self) -> str:
        """The file and line within the engine's tree, such as queue/ack.sql:22."""
        return f"{'/'.join(self.file.relative_to(SQL).parts[1:])}:{self.line}"

    @property
    def sql(self) -> str:
        before, after = self.definition[: self.offset], self.definition[self.offset :]
        return before + self.new + after.removeprefix(self.old)

    def distance(self, test: Path) -> tuple[bool, bool]:
        """Sort the tests of the same file and folder first, because they most often fail."""
        return test.stem != self.file.stem, test.parent.name != self.file.parent.name

    def __str__(self) -> str:
        return f"{self.place}:{self.column} {self.old!r} -> {self.new!r}"


def code_of(sql: str) -> str:
    """Blank out comments and mask string literals, without moving any other character."""
    return re.sub(
        r"(--[^\n]*|/\*.*?\*/)|'(?:[^']|'')*'", lambda m: (" " if m[1] else "#") * len(m[0]), sql
    )


def definitions_in(text: str) -> Iterator[tuple[str, re.Match[str]]]:
    """Yield the name of each routine, trigger and view, and the match of its masked code."""
    for match in _DEFINITION.finditer(code_of(text)):
        yield match[1] or match[2] or match[3], match


def mutants_in(file: Path) -> Iterator[Mutant]:
    text = file.read_text(encoding="utf-8")
    for name, code in definitions_in(text):
        for change in (*_TERM.finditer(code[0]), *_COMPARISON.finditer(code[0])):
            position = code.start() + change.start()
            yield Mutant(
                file,
                line=text.count("\n", 0, position) + 1,
                column=position - text.rfind("\n", 0, position),
                name=name,
                definition=text[code.start() : code.end()],
                offset=change.start(),
                old=change[0],
                new=_OTHER_BOUNDARY.get(change[0], ""),
            )
