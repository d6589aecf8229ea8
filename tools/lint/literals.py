"""Checks that SQL text and reserved names appear only in the modules that are meant for them."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

from alkstore._calls import reserved

WITHOUT_SQL = ("cli/worker_process/", "worker/", "tasks/")

# Only those that cannot be ordinary text, as "task" and "stream:" can.
RESERVED_NAMES = [
    value
    for name, value in vars(reserved).items()
    if name.isupper() and isinstance(value, str) and re.search(r"alkstore.+\w|=|\{", value)
]

# The package writes keywords in capitals. Lower case is caught at the start of a string.
_SQL = re.compile(
    r"\b(SELECT|INSERT|UPDATE|DELETE|FROM|WHERE|CREATE|ALTER|DROP|TRUNCATE|GRANT|REVOKE|BEGIN|COMMIT"
    r"|ROLLBACK|SAVEPOINT|RELEASE|SET|SHOW|PRAGMA|LISTEN|NOTIFY|VACUUM|ANALYZE|CALL|LOCK)\b"
    r"|^\s*(select|insert into|update|delete from)\s.*alkstore[._]",
    re.DOTALL,
)


def check(package: Path) -> Iterator[str]:
    for file in sorted(package.rglob("*.py")):
        module = file.relative_to(package).as_posix()
        for line, text in sorted(strings(file)):
            if module.startswith(WITHOUT_SQL) and _SQL.search(text):
                yield f"{module}:{line} has SQL text: move it to _calls/"
            text = re.sub("overlap=(False|True)", "", text)  # the option, not its keys
            for name in RESERVED_NAMES:
                if name in text and module != "_calls/reserved.py":
                    yield f"{module}:{line} spells out {name}: import it from _calls/reserved.py"


def strings(file: Path) -> Iterator[tuple[int, str]]:
    """Yield the string literals with their line numbers, except for docstrings."""
    nodes = list(ast.walk(ast.parse(file.read_text(encoding="utf-8"))))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.Constant) and node not in docstrings:
            yield node.lineno, str(node.value)
