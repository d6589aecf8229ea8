"""Test parameters for scenarios that are too slow to run with every earlier release."""

from __future__ import annotations

import pytest

from tests.harness.releases import releases

_OLDEST, *_BETWEEN, _NEWEST = releases()

# The oldest release passes through every upgrade step, and most users upgrade from the newest.
# The others run only in `make matrix`.
SAMPLED_RELEASES = [
    _OLDEST,
    *(pytest.param(release, marks=pytest.mark.matrix) for release in _BETWEEN),
    _NEWEST,
]
