"""The page of reserved names, the module that defines them and the SQL agree."""

import re

import pytest

import alkstore
from alkstore._calls import reserved
from tests.harness.releases import ROOT

pytestmark = pytest.mark.slow

DEFINED = [
    text
    for name, value in vars(reserved).items()
    if name.isupper()
    for text in ([value] if isinstance(value, str) else value)
]


def test_the_page_lists_exactly_the_defined_names():
    page = (ROOT / "docs/reference/reserved-names.md").read_text(encoding="utf-8")
    listed = re.findall(r"^\| `(.+?)` \|", page, re.MULTILINE)
    listed += re.findall(r"`(\{.+?)`", page)  # the starts of payloads have no table
    assert sorted(listed) == sorted(DEFINED)


def test_the_sql_has_the_same_names_with_the_reserved_prefix():
    # On SQLite, tables and views have the prefix too.
    used = set(re.findall(r"'(__alkstore_\w*)'", alkstore.installer("postgres")))
    assert used == {name for name in DEFINED if name.startswith(reserved.RESERVED_PREFIX)}
