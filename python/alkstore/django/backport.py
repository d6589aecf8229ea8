"""Checks the version of django-tasks, whose API differs from Django's before 0.12."""

import re
import sys
from typing import Self

from django.core.exceptions import ImproperlyConfigured

UPGRADE = 'pip install --upgrade "django-tasks>=0.12"'


def outdated_version() -> str | None:
    """Return the version of django-tasks if the package has been imported and is too old."""
    version = str(getattr(sys.modules.get("django_tasks"), "__version__", ""))
    found = re.match(r"0\.(\d+)", version)
    return version if found and int(found[1]) < 12 else None


def describe_outdated(version: str) -> str:
    return f"alkstore requires django-tasks 0.12 or later, but {version} is installed"


class RefusesOldDecorator:
    """A base class that explains why `@task` of django-tasks 0.9 or earlier fails."""

    def __new__(cls, **fields: object) -> Self:
        if "enqueue_on_commit" in fields and (version := outdated_version()):
            raise ImproperlyConfigured(f"{describe_outdated(version)}: run {UPGRADE}")
        return super().__new__(cls)
