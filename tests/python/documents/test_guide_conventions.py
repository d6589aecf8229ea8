"""The guides' Python examples have their imports and suit both engines, with grants kept apart."""

import ast
import builtins
import re

import pytest

from tests.python.documents.guides import DOCS
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

GUIDES = sorted(DOCS.glob("guides/*.md"))


def names(block):
    """Return the names that a block imports, those that it defines, and those that it uses."""
    imported, defined, used = set(), set(), set()
    for node in ast.walk(ast.parse(block)):
        if isinstance(node, ast.alias):
            imported.add(node.asname or node.name.partition(".")[0])
        elif isinstance(node, ast.Name):
            (used if isinstance(node.ctx, ast.Load) else defined).add(node.id)
        elif isinstance(node, ast.arg):
            defined.add(node.arg)
        elif name := getattr(node, "name", None):
            defined.add(name)
    return imported, defined, used


@pytest.mark.parametrize("guide", GUIDES, ids=lambda path: path.stem)
def test_an_example_imports_what_it_uses(guide):
    known = {*dir(builtins), "__file__"}
    if guide.stem == "migrations":  # one block is a part of Alembic's env.py, which defines these
        known |= {"context", "connection", "target_metadata"}
    for block in blocks(guide.read_text(), "python"):
        imported, defined, used = names(block)
        known |= defined  # a block may continue the program of the earlier ones
        assert used - imported - known == set(), block


@pytest.mark.parametrize("guide", GUIDES, ids=lambda path: path.stem)
def test_no_example_has_the_placeholders_of_one_driver(guide):
    for block in blocks(guide.read_text(), "python"):
        assert not re.search(r"(VALUES \(|= )(\?|%s)", block), block


@pytest.mark.parametrize("guide", GUIDES, ids=lambda path: path.stem)
def test_a_guide_leaves_grants_to_the_page_on_roles(guide):
    text = guide.read_text()
    assert "## Grants" not in text
    if guide.stem != "sql":  # its index of calls includes a grant function
        assert not re.findall(r"`grant_\w+`", text)
