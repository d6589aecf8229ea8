"""Finds the lazy imports that annotations would run, without evaluating the annotations.

It looks up every word in them, so it can mistake a string in a `Literal` for such a name.
"""

import builtins
import re
import sys
from annotationlib import Format, ForwardRef, get_annotations
from collections.abc import Iterator, Mapping
from inspect import isroutine, unwrap
from types import CodeType, LazyImportType, ModuleType
from typing import Any, TypeAliasType, get_args, get_origin

type Scope = Mapping[str, Any]
type References = Iterator[tuple[Any, Scope]]  # values, each with the scope of the names in it

# Dataclasses, named tuples and TypedDicts have already evaluated all but their quoted annotations.
_HAS_FIELDS = {"__dataclass_fields__", "_field_defaults", "__required_keys__"}
_LAZY_SUBMODULE = object()  # after `lazy import shop.orders`, the package has no such attribute yet


def names_lazy_import(function: Any, scope: Scope) -> bool:
    """True if the annotations name one that has not run, even in an alias or a class's fields."""
    function = unwrap(function if isroutine(function) else function.__call__)
    annotate = function.__annotate__
    annotations = [annotate.__code__] if annotate else function.__annotations__.values()
    pending, seen = [(each, scope) for each in annotations], {}
    while pending:
        value, scope = pending.pop()
        if type(value) is LazyImportType or value is _LAZY_SUBMODULE:
            return True
        if (key := (id(value), id(scope))) not in seen:
            seen[key] = value, scope  # while they exist, no other object can get their IDs
            pending += _references(value, scope)
    return False


def _references(value: Any, scope: Scope) -> References:
    kind = type(value)  # isinstance() would evaluate a proxy, such as Django's settings
    if kind is str:
        yield from _look_up({*re.findall(r"\w+", value)}, scope)
    elif kind is CodeType:
        yield from _look_up({*value.co_names, *value.co_freevars}, scope)
        yield from ((each, scope) for each in value.co_consts)
    elif kind is ForwardRef:
        yield value.__forward_arg__, scope
    elif kind is TypeAliasType:
        yield getattr(value.evaluate_value, "__code__", None), _globals_of(value)
    elif issubclass(kind, type):
        for base in (each for each in value.__mro__ if _HAS_FIELDS & vars(each).keys()):
            for annotation in get_annotations(base, format=Format.FORWARDREF).values():
                yield annotation, _globals_of(base)
    elif kind.__module__ in ("types", "typing"):  # such as list[Order] or a union
        yield from ((each, scope) for each in (get_origin(value), *get_args(value)))


def _look_up(words: set[str], scope: Scope) -> References:
    """A word can also be an attribute of a module that another word names."""
    for word in words & scope.keys():
        if type(value := scope[word]) is ModuleType:
            missing = words - vars(value).keys()
            if any(f"{value.__name__}.{each}" in sys.lazy_modules for each in missing):
                yield _LAZY_SUBMODULE, scope
            yield from _look_up(words - {word}, vars(value))
        yield value, scope


def _globals_of(value: Any) -> Scope:
    return vars(sys.modules.get(value.__module__, builtins))
