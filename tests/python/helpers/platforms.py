"""Marks for tests that need a feature of Linux."""

import sys

import pytest


def needs_linux(feature: str) -> pytest.MarkDecorator:
    return pytest.mark.skipif(sys.platform != "linux", reason=f"needs Linux for {feature}")
