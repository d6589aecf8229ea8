"""Citus copies a view to its nodes if it reads only job tables, and then refuses other tables."""

import pytest
from pglast import ast

from tests.harness import releases
from tools.lint.citus import MOVED, relations_read
from tools.lint.postgres import parse

pytestmark = pytest.mark.slow


def coordinator_tables(folder):
    """Map each view that reads jobs to the other tables that it reads."""
    files = [file for file in folder.glob("*/**/*.sql") if folder / "front" not in file.parents]
    statements = [s for file in files for s in parse(file.name, file.read_text(encoding="utf-8"))]
    views = {s.node.view.relname: s for s in statements if isinstance(s.node, ast.ViewStmt)}
    tables = {s.node.relation.relname for s in statements if isinstance(s.node, ast.CreateStmt)}
    read = {name: relations_read(view.node.query, views) & tables for name, view in views.items()}
    return {name: found - MOVED for name, found in read.items() if found & MOVED}


def test_a_released_view_of_jobs_gains_no_table_of_the_coordinator():
    old = coordinator_tables(releases.unpacked(releases.releases()[-1]) / "alkstore/sql/postgres")
    new = coordinator_tables(releases.ROOT / "sql/postgres")
    assert (old["_doctor_claims"], "_activity" in new["_doctor_queues"]) == (set(), True)
    assert {name: new[name] for name in old if not old[name] and new.get(name)} == {}
