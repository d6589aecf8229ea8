"""Checks that python/private-interfaces.md lists the private SQL objects that the package uses.

Only names with their prefix are found: `alkstore._name` and `__alkstore_name`. The table has both
as `_name`, and has `_name_*` if the code appends the rest of the name.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from tools.lint.literals import RESERVED_NAMES, strings

GUIDE = Path(__file__).resolve().parents[2] / "python/private-interfaces.md"
HEADING = "## Private SQL that Python uses"

# The guide describes these modules below the table, because they name almost every table.
WHOLE_SCHEMA = {"_ops/installation/move.py", "django/management/commands/flush.py"}
# Reserved names of queues, tenants and locks, which have the same prefix as SQLite's objects.
NOT_OBJECTS = {name.removeprefix("__alkstore") for name in RESERVED_NAMES}

Use = tuple[str, str]  # a module's path and an object's name


def check(package: Path, guide: str) -> Iterator[str]:
    used, listed = set(_used(package)), set(_listed(guide))
    for module, name in sorted(used - listed):
        yield f"{module} uses the private SQL object {name}: use a public one, or list it"
    for module, name in sorted(listed - used):
        yield f"{module} does not use the private SQL object {name}: remove it from the list"


def _used(package: Path) -> Iterator[Use]:
    for file in package.rglob("*.py"):
        module = file.relative_to(package).as_posix()
        if module not in WHOLE_SCHEMA:
            text = " ".join(text for _, text in strings(file))
            found = re.findall(r"(?:alkstore\.|__alkstore)(_[a-z]\w*)", text)
            for name in set(found) - NOT_OBJECTS:
                yield module, f"{name}*" if name.endswith("_") else name


def _listed(guide: str) -> Iterator[Use]:
    section = guide.partition(HEADING)[2].partition("\n#")[0]
    for names, modules in re.findall(r"^\|(.*?)\|(.*?)\|", section, re.MULTILINE):
        for module in re.findall("`(.*?)`", modules):
            yield from ((module, name) for name in re.findall("`(.*?)`", names))
