"""The exceptions of the tasks framework. On Django 6, django-tasks has its own classes."""

from __future__ import annotations

import sys
from functools import cache


def framework_error(name: str, message: str) -> Exception:
    """Return an exception that the class with this name catches, from whichever package."""
    modules = map(sys.modules.get, ("django.tasks.exceptions", "django_tasks.exceptions"))
    classes = dict.fromkeys(getattr(module, name) for module in modules if hasattr(module, name))
    return _combined(*classes)(message)


@cache
def _combined(first: type[Exception], *others: type[Exception]) -> type[Exception]:
    if not others:
        return first
    return type(first.__name__, (first, *others), {"__module__": first.__module__})
