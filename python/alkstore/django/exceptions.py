"""The exceptions of the tasks framework. The package django-tasks has its own classes."""

import sys
from functools import cache
from typing import Any

_BACKPORT_NAMES = {"InvalidTask": "InvalidTaskError"}  # in django-tasks 0.12


def framework_error(name: str, message: str) -> Exception:
    """Return an exception that the class with this name catches, from whichever package."""
    return _combined(*classes_named(name))(message)


def classes_named(name: str) -> tuple[Any, ...]:
    """Return the class of each package that has been imported, given Django's name for it."""
    names = name, _BACKPORT_NAMES.get(name, name)
    modules = map(sys.modules.get, ("django.tasks.exceptions", "django_tasks.exceptions"))
    found = (getattr(module, each, None) for module in modules for each in names)
    return tuple(dict.fromkeys(each for each in found if each))


@cache
def _combined(first: type[Exception], *others: type[Exception]) -> type[Exception]:
    if not others:
        return first
    return type(first.__name__, (first, *others), {"__module__": first.__module__})
