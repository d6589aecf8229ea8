"""The manual's bulk statements reach every row in a SQL editor, which appends a LIMIT."""

import re

import pytest

from tests.python.documents.guides import DOCS, for_engine, section
from tests.python.helpers.manual import blocks
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.workers import execute

pytestmark = pytest.mark.slow

# A call in the select list of a query on a view, without an aggregate around it.
CALL_FOR_EACH_ROW = re.compile(
    r"SELECT (?:\w+, )*alkstore\.\w+\([^;`]*?\)\s+FROM (?:\(|alkstore\.\w+\b(?!\())[^;`]*"
)
ONE_ROW = re.compile(r"WHERE (job_id|name) = ")


@on_postgres
def test_everything_is_paused_and_resumed_under_a_row_limit(store):
    for number in range(150):
        store.schedule(f"s{number}", "@every 1d", f"q{number}", 1)
    counts = []
    for block in blocks(section("guides/sql", "Pause everything"), "sql"):
        for statement in for_engine("postgres", block).split(";")[:-1]:
            execute(store, f"{statement} LIMIT 100")
        for view in "queue_stats", "schedule_status":
            counts += execute(store, f"SELECT count(*) FROM alkstore.{view} WHERE paused")[0]
    assert counts == [150, 150, 0, 0]


def test_no_statement_returns_a_row_for_each_call():
    found = [
        statement
        for page in DOCS.rglob("*.md")
        for statement in CALL_FOR_EACH_ROW.findall(page.read_text())
    ]
    assert any(map(ONE_ROW.search, found))
    assert [each for each in found if not ONE_ROW.search(each) and "\\gexec" not in each] == []
