"""Temporary re-export, until the importers use the new module."""

from .inspection import inspect as inspect
