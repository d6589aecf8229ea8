"""The Python surface of the alkstore that is on the path. Paths are written `module:name`.

A path is public if it is

- in the `__all__` of its module,
- a name of `alkstore.__all__` in the top-level module that defines it, as `alkstore.errors:Busy`,
- the target of an entry point, or
- documented: DOCUMENTED lists those that no other rule covers.

Of a public class, the constructor, the exception base classes and all members without a leading
underscore are public, and so are its `with` and iteration protocols.
"""

import dis
import inspect
import pkgutil
import re
from annotationlib import Format, get_annotations
from collections.abc import Iterable, Iterator
from importlib import import_module
from pathlib import Path
from typing import get_origin

import alkstore

from . import ANY_KEYWORD, ANY_POSITIONAL, Parameter, Signature, Surface

DOCUMENTED = [
    "alkstore.cli:parser",
    "alkstore.django.tasks:AlkstoreBackend",
    "alkstore.django.testing:run_tasks",
    "alkstore.django.urls:urlpatterns",
    "alkstore.pytest_plugin:alkstore_url",
    "alkstore.sqlite_utils_plugin:migrations",
    "alkstore.testing:adrain",
    "alkstore.testing:drain",
    "alkstore.testing:enqueued",
    "alkstore.testing:use_database",
    "alkstore.worker:Handler",
]
_PROTOCOL = re.compile(r"__(a?enter|a?exit|a?iter|a?next|call|len)__")


def public_paths() -> Iterator[str]:
    yield from DOCUMENTED
    package = Path(alkstore.__file__).parent
    for file in package.rglob("*.py"):
        if "\n__all__ = " in file.read_text(encoding="utf-8"):
            parts = file.relative_to(package.parent).with_suffix("").parts
            module = ".".join(parts).removesuffix(".__init__")
            yield from (f"{module}:{name}" for name in import_module(module).__all__)
    for name in alkstore.__all__:
        module = getattr(getattr(alkstore, name), "__module__", "")
        if module.count(".") == 1 and module.startswith("alkstore.") and "._" not in module:
            yield f"{module}:{name}"


def surface(paths: Iterable[str]) -> Surface:
    """Describes those of the paths that exist."""
    found: Surface = {}
    for path in paths:
        try:
            value = pkgutil.resolve_name(path)
        except ImportError, AttributeError:
            continue
        module, _, name = path.partition(":")
        found[f"python {path}"] = []
        if module != "alkstore" and name in alkstore.__all__ and value is getattr(alkstore, name):
            found[f"python {path} as an alias of alkstore:{name}"] = []
        else:
            found |= {f"python {path}{suffix}": each for suffix, each in _describe(value)}
    return found


def _describe(value: object) -> Iterator[tuple[str, list[Signature]]]:
    value = get_origin(value) or value  # AsyncQueue is Queue[Awaited]
    if inspect.isfunction(value):
        yield "", [_signature(value)]
        return
    cls = value if inspect.isclass(value) else type(value)
    ours = [base for base in cls.__mro__ if base.__module__.partition(".")[0] == "alkstore"]
    if cls is value and any({"__init__", "__new__"} & vars(base).keys() for base in ours):
        yield "", [_signature(cls)]
    if issubclass(cls, BaseException):
        yield from ((f" as a subclass of {base.__name__}", []) for base in cls.__mro__[1:])
    for name in {name for base in ours for name in _members(base)}:
        if _PROTOCOL.fullmatch(name) or not name.startswith("_"):
            member = getattr(cls, name, None)
            is_method = callable(member) and not _PROTOCOL.fullmatch(name)
            yield f".{name}", [_signature(member)] if is_method else []


def _members(cls: type) -> Iterator[str]:
    yield from vars(cls)
    yield from get_annotations(cls, format=Format.STRING)
    if inspect.isfunction(init := vars(cls).get("__init__")):
        yield from (op.argval for op in dis.get_instructions(init) if op.opname == "STORE_ATTR")


def _signature(function: object) -> Signature:
    signature = []
    parameters = inspect.signature(function, annotation_format=Format.STRING).parameters
    for position, each in enumerate(parameters.values()):
        if options := re.fullmatch(r"Unpack\[(\w+)\]", str(each.annotation)):
            typed_dict = inspect.unwrap(function).__globals__[options[1]]
            signature += (Parameter(name, None) for name in typed_dict.__annotations__)
        elif each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD):
            signature.append(ANY_POSITIONAL if each.kind is each.VAR_POSITIONAL else ANY_KEYWORD)
        else:
            name = None if each.kind is each.POSITIONAL_ONLY or each.name == "self" else each.name
            by_position = None if each.kind is each.KEYWORD_ONLY else position
            signature.append(Parameter(name, by_position, each.default is each.empty))
    return signature
