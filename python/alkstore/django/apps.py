"""The app configuration, which installs or upgrades alkstore on every `migrate`."""

from __future__ import annotations

from typing import Any

from django.apps import AppConfig
from django.db import DEFAULT_DB_ALIAS
from django.db.models.signals import pre_migrate

from .database import install


class AlkstoreConfig(AppConfig):
    name = "alkstore.django"
    label = "alkstore"

    def ready(self) -> None:
        pre_migrate.connect(_install, sender=self)


def _install(using: str, **_: Any) -> None:
    """Install or upgrade before the migrations run, because they may enqueue jobs."""
    if using == DEFAULT_DB_ALIAS:
        install()
