"""Finds the parameters that the caller of a task must pass."""

from __future__ import annotations

import ast
import inspect
import sys
from collections.abc import Callable
from inspect import Parameter, Signature
from typing import Any

_VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)
_SUPPLIED = object()  # the default of a parameter that a decorator supplies by keyword


def call_signature(function: Callable[..., Any]) -> Signature:
    """Like `inspect.signature`, but allow for forward references and for decorators' arguments."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        signature = inspect.signature(function, annotation_format=Format.FORWARDREF)
    else:
        signature = inspect.signature(function)
    return _through_decorators(function, signature)


def _through_decorators(wrapper: Any, signature: Signature) -> Signature:
    if not hasattr(wrapper, "__wrapped__") or hasattr(wrapper, "__signature__"):
        return signature
    signature = _through_decorators(wrapper.__wrapped__, signature)
    try:
        positions, keywords = _added_arguments(wrapper)
    except (AttributeError, OSError, SyntaxError, ValueError):  # no function, or no source code
        return signature
    variadic = {name for name, each in signature.parameters.items() if each.kind in _VARIADIC}
    parameters = [
        each.replace(default=_SUPPLIED) if each.name in keywords - variadic else each
        for position, each in enumerate(signature.parameters.values())
        if position not in positions or each.name in variadic
    ]
    return Signature(parameters, __validate_parameters__=False)  # a default may now come first


def _added_arguments(wrapper: Any) -> tuple[set[int], set[str | None]]:
    """Return the positions and the keywords of the arguments that a wrapper adds to its call.

    Only its source code shows this: `functools.wraps` gives every wrapper the inner signature.
    """
    code = wrapper.__code__
    cells = zip(code.co_freevars, wrapper.__closure__ or (), strict=True)
    closure = {name: cell.cell_contents for name, cell in cells}
    own, varargs, varkw = inspect.getargs(code)
    positions: list[set[int]] = []  # for each call of the wrapped function
    keywords: set[str | None] = set()
    for node in ast.walk(ast.parse(f"if True:\n{inspect.getsource(code)}")):  # it is indented
        match node:
            case ast.Call(ast.Name(name), args) if closure.get(name) is wrapper.__wrapped__:
                texts = [ast.unparse(each) for each in args]
                passed = own[: code.co_argcount] + ([f"*{varargs}"] if varargs else [])
                added = {n for n, text in enumerate(texts) if text not in passed}
                # Positions are certain only if the wrapper passes its own arguments unchanged.
                is_certain = [text for text in texts if text in passed] == passed and not any(
                    text.startswith("*") for text in texts[: -1 if varargs else None]
                )
                positions.append(added if is_certain else set())
                keywords.update(each.arg for each in node.keywords)
            case ast.Subscript(ast.Name(name), key, ast.Store()) | ast.Call(
                ast.Attribute(ast.Name(name), "setdefault"), [key, _]
            ) if name == varkw:
                if isinstance(key, ast.Constant):
                    keywords.add(str(key.value))
                elif isinstance(key, ast.Name):
                    keywords.add(str(closure.get(key.id)))
    return set.intersection(*positions or [set()]), keywords - {*own}
