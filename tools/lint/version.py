"""Checks that a change to the SQL starts a new version.

An installation that has the package's version is not upgraded, and the upgrade tests leave out the
release that has the checkout's version.

Run by `python -m tools.lint`.
"""

import re
from collections.abc import Collection, Mapping

STEPS = 'see "Starting the next version" in CONTRIBUTING.md'


def check_registered(changelog: str, releases: Collection[str]) -> list[str]:
    """Report a release that later changes follow, and that the tests do not know."""
    found = re.search(r"^## Unreleased$.*?^## (\d\S*)", changelog, re.M | re.S)
    if found and found[1] not in releases:
        return [f"release {found[1]} is not in tests/harness/releases.py: {STEPS}"]
    return []


def check_unchanged(version: str, old: Mapping[str, str], new: Mapping[str, str]) -> list[str]:
    """Report the engines whose installers differ from those of the release with this version."""
    return [
        f"sql/{engine} differs from release {version}, but still has its number: {STEPS}"
        for engine in old
        if _words(old[engine]) != _words(new[engine])
    ]


def _words(installer: str) -> list[str]:
    return re.sub(r"^\s*--.*", "", installer, flags=re.M).split()
