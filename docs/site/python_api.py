"""Reads the members, docstrings and signatures of the Python API, as its users see them."""

import ast
import inspect
import pkgutil
import re
from annotationlib import Format, get_annotations
from collections.abc import Iterator
from functools import cache, cached_property
from importlib import import_module
from importlib.util import resolve_name
from itertools import pairwise, takewhile
from typing import Any, NamedTuple, get_overloads

WIDTH = 100

# The result of a method that `@call_method` wraps: the caller gets the type in the brackets.
CALL_RESULT = re.compile(r"(?:Call|Operation|UntilStopped)\[(.*)\]")
# Internal type names, and what they mean to a caller.
PUBLIC_TYPES = {
    r"BaseStore\[SyncTx\]": "Store",
    r"BaseStore\[\w+\]": "Store | AsyncStore",
    r"QueueBase\[\w+\]": "Queue | Outbox",
    r"\[(?:Tx|SyncTx)\]|(?<=JobHandle)\[Any\]": "",
    r"\bSyncTx\b": "Tx",
    r"\bfloat \| timedelta\b": "Duration",
    r" \| None(?= = None)": "",
    r"\bTarget\b": "str | PathLike[str]",
    r"\bOpening\b": "Awaitable[AsyncStore]",
    r"\b_IncludeName\b": "Callable[..., bool]",
    r"\b_(Async)?Block\b": r"Abstract\1ContextManager[Lock]",
}


class Member(NamedTuple):
    """A public method or attribute."""

    name: str
    owner: type  # the class that defines it
    doc: str
    function: Any = None  # None for an attribute
    annotation: str = ""


def members(cls: type) -> list[Member]:
    """The public members that `cls` defines or inherits from the package, in source order."""
    found: dict[str, Member] = {}
    for base in cls.__mro__:
        if base.__module__.partition(".")[0] == "alkstore":
            for member in _own_members(base):
                found.setdefault(member.name, member)
    return [member for name, member in found.items() if not name.startswith("_")]


@cache
def _own_members(cls: type) -> list[Member]:
    # A class that has moved can keep its `__module__`.
    module, _ = _imported_from(cls.__module__, cls.__name__) or (cls.__module__, "")
    lines, tree = _source(module)
    (node,) = (n for n in tree.body if isinstance(n, ast.ClassDef) and n.name == cls.__name__)
    found = [Member(n, cls, doc, None, kind) for n, kind, doc in _variables(node.body, lines)]
    for function in node.body:
        if not isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
            continue
        if function.name not in vars(cls):  # it belongs to a subclass with the same name
            continue
        name, value = function.name, vars(cls)[function.name]
        if name == "__init__":
            statements = [each for each in ast.walk(function) if isinstance(each, ast.stmt)]
            assigned = _variables(statements, lines, prefix="self.")
            found += (Member(n, cls, doc, None, kind) for n, kind, doc in assigned)
        elif isinstance(value, property | cached_property):
            kind = ast.unparse(function.returns) if function.returns else ""
            found.append(Member(name, cls, docstring(value), None, kind))
        else:
            found.append(Member(name, cls, docstring(getattr(cls, name)), getattr(cls, name)))
    return found


def docstring(value: object) -> str:
    """The object's own docstring. An inherited one would describe something else."""
    return inspect.cleandoc(value.__doc__ or "")


def variable_doc(module: str, name: str) -> str:
    """The documentation of a module variable, following imports to its definition."""
    lines, tree = _source(module)
    for found, _, doc in _variables(tree.body, lines):
        if found == name:
            return doc
    found_in = _imported_from(module, name)
    return variable_doc(*found_in) if found_in else ""


def _imported_from(module: str, name: str) -> tuple[str, str] | None:
    """The module from which `module` imports `name`, and the name that it has there."""
    for node in ast.walk(_source(module)[1]):
        if isinstance(node, ast.ImportFrom) and node.level:
            for alias in node.names:
                if (alias.asname or alias.name) == name:
                    relative = "." * node.level + (node.module or "")
                    return resolve_name(relative, import_module(module).__package__), alias.name
    return None


@cache
def _source(module: str) -> tuple[list[str], ast.Module]:
    text = inspect.getsource(pkgutil.resolve_name(f"{module}:"))
    return text.splitlines(), ast.parse(text)


def _variables(
    body: list[ast.stmt], lines: list[str], prefix: str = ""
) -> Iterator[tuple[str, str, str]]:
    """Yield the name, type and documentation of each assignment to `prefix` and a name.

    The documentation is a string below the assignment, or `#:` comments above it.
    """
    for node, following in pairwise([*body, ast.Pass()]):
        if not isinstance(node, ast.Assign | ast.AnnAssign | ast.TypeAlias):
            continue
        above = (line.strip() for line in reversed(lines[: node.lineno - 1]))
        comments = list(takewhile(lambda line: line.startswith("#:"), above))
        doc = "\n".join(line[3:] for line in reversed(comments))
        doc = ast.get_docstring(ast.Module([following], [])) or doc
        kind = ast.unparse(node.annotation) if isinstance(node, ast.AnnAssign) else ""
        match node:
            case ast.Assign(targets=targets):
                pass
            case ast.AnnAssign(target=only) | ast.TypeAlias(name=only):
                targets = [only]
        for target in targets:
            if name := re.fullmatch(rf"{re.escape(prefix)}(\w+)", ast.unparse(target)):
                yield name[1], kind, doc


def public_type(annotation: str) -> str:
    for internal, public in PUBLIC_TYPES.items():
        annotation = re.sub(internal, public, annotation)
    return annotation


def signature(name: str, function: Any) -> str:
    """The signature for a sync caller, with keyword options spelled out."""
    annotations = _annotations(function, "SyncTx")
    parts: list[str] = []
    for each in inspect.signature(function, annotation_format=Format.STRING).parameters.values():
        kind = annotations.get(each.name, each.annotation)
        if each.kind in (each.KEYWORD_ONLY, each.VAR_KEYWORD) and not any(
            part.startswith("*") for part in parts
        ):
            parts.append("*")
        if options := re.fullmatch(r"Unpack\[(\w+)\]", str(kind)):
            typed_dict = inspect.unwrap(function).__globals__[options[1]]
            parts += (f"{m.name}: {m.annotation} = None" for m in members(typed_dict))
        elif each.name != "self":
            parts.append(str(each.replace(annotation=_Source(kind))))
    parts = [public_type(part) for part in parts]
    result = "" if inspect.isclass(function) else f" -> {_result(function, annotations['return'])}"
    prefix = "async " if inspect.iscoroutinefunction(function) else ""
    line = f"{prefix}{name}({', '.join(parts)}){result}"
    if len(line) <= WIDTH:
        return line
    return f"{prefix}{name}(\n" + "".join(f"    {part},\n" for part in parts) + f"){result}"


def async_keyword(function: Any) -> str:
    """How to call a method of an async object: `await`, `async for`, `async with` or directly."""
    result = _annotations(function, "AsyncTx")["return"]
    if CALL_RESULT.fullmatch(result) or result.startswith("Coroutine"):
        return "await"
    if result.startswith("AsyncIterator"):
        return "async for"
    return "async with" if public_type(result).startswith("AbstractAsyncContextManager") else ""


class _Source(str):
    """An annotation that inspect prints without quotes."""

    __repr__ = str.__str__


def _annotations(function: Any, caller: str) -> dict[str, str]:
    """The annotations of the last, most general overload for this kind of caller."""
    if inspect.isclass(function):
        return {}
    overloads = [get_annotations(each, format=Format.STRING) for each in get_overloads(function)]
    matching = [each for each in overloads if f"[{caller}]" in next(iter(each.values()))]
    return matching[-1] if matching else get_annotations(function, format=Format.STRING)


def _result(function: Any, annotation: str) -> str:
    if call := CALL_RESULT.fullmatch(annotation):
        annotation = call[1]
    elif hasattr(function, "__wrapped__"):  # by contextmanager or asynccontextmanager
        annotation = re.sub(r"^(Async)?Iterator", r"Abstract\1ContextManager", annotation)
    return public_type(annotation)
