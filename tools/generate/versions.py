"""Copies the version, because psql and sqlite3 install from a checkout without a build step."""

import re

from alkstore._engines.installers import SCHEMA_VERSION
from tests.harness.releases import releases
from tools.generate.text import ROOT, SQL, Outputs, read, with_regions

_VERSION = r"\d+\.\d+\.\d+"


def generate() -> Outputs:
    # SQL names any other version as an array, such as '{0,8,0}'.
    for file in sorted(SQL.rglob("*.sql")):
        yield file, re.sub(f"'{_VERSION}'", f"'{SCHEMA_VERSION}'", read(file))
    guide = ROOT / "docs/guides/migrations.md"
    yield guide, re.sub(rf"(?<=alkstore-){_VERSION}(?=\.sql)", SCHEMA_VERSION, read(guide))
    earlier = "".join(f'    "{version}",\n' for version in releases())
    yield with_regions(
        "python/alkstore/_ops/installation/artifacts.py",
        {"releases": f"_EARLIER_RELEASES = [\n{earlier}]"},
    )
