"""Reads what a reference page promises: its names, and their arguments and columns.

Each promise is a short text, such as `Queue.enqueue(tx)`. What one release's page has and the next
one's lacks is a break.
"""

import ast
import re
from collections.abc import Iterable, Iterator

_PYTHON_NAME = re.compile(r"(?:^#+ |^- |\[)`([A-Za-z]\w+(?:\.\w+)+)`", re.MULTILINE)
_PYTHON_SIGNATURE = re.compile(r"\n#+ `(.*)`\n\n```python\n(?:async )?(\w+\([^`]*)\n```")
_SQL_SIGNATURES = re.compile(r"^#### .*\n\n```sql\n([^`]*)```", re.MULTILINE)
_SQL_OBJECT = re.compile(r"(alkstore[._]\w+)(?:\(([^)]*)\))?")


def python(page: str) -> Iterator[str]:
    yield from _PYTHON_NAME.findall(page)
    for name, signature in _PYTHON_SIGNATURE.findall(page):
        [function] = ast.parse(f"def {signature}: ...").body
        assert isinstance(function, ast.FunctionDef)
        arguments = function.args
        positional = [each.arg for each in arguments.posonlyargs + arguments.args]
        keywords = [each.arg for each in arguments.kwonlyargs]
        optional = positional[len(positional) - len(arguments.defaults) :]
        defaults = zip(keywords, arguments.kw_defaults, strict=True)
        optional += [keyword for keyword, default in defaults if default]
        yield from _arguments(name, positional + keywords, positional, optional)


def sql(page: str) -> Iterator[str]:
    for block in _SQL_SIGNATURES.findall(page):
        for name, listed in _SQL_OBJECT.findall(block):
            yield name
            names = re.findall(r"(?:^|,)\s*\[?(?:(?:IN)?OUT )?(\w+)", listed)
            is_call = re.search(rf"^(CALL )?{name}\(", block, re.MULTILINE)
            optional = re.findall(r"\[(\w+)", listed)
            yield from _arguments(name, names, names if is_call else [], optional)


def _arguments(
    call: str, names: Iterable[str], positional: Iterable[str], optional: Iterable[str]
) -> Iterator[str]:
    yield from (f"{call}({name})" for name in names)
    yield from (f"{call}({name}) is argument {n}" for n, name in enumerate(positional, 1))
    yield from (f"{call}({name}) is optional" for name in optional)
