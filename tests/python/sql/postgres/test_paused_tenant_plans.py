"""[active-tenants] The cost of passing the jobs of paused tenants.

Searching an array of the paused names for each job takes quadratic time, but accesses no page.
No counter shows that cost, so these tests read the executed plans.
"""

import json
from typing import Any

import pytest

from tests.python.helpers.postgres_costs import Session

pytestmark = pytest.mark.slow

SIZES = (100, 1000)
REPORT_PLANS = """
    LOAD 'auto_explain';
    SET LOCAL auto_explain.log_analyze = on;
    SET LOCAL auto_explain.log_nested_statements = on;
    SET LOCAL auto_explain.log_format = json;
    SET LOCAL auto_explain.log_level = notice;
    SET LOCAL auto_explain.log_min_duration = 0"""


def pause_tenants(session: Session, count: int) -> None:
    """Replace all jobs. Each paused tenant gets a ready job, and a delayed one that is due."""
    session.empty()
    session.run(f"""
        SELECT alkstore.pause(name), alkstore.enqueue(name, '1'),
            alkstore.enqueue(name, '1', delay_s => 1)
        FROM generate_series(1, {count}) n, concat('q/tenant=', n) name""")
    session.advance(2)


def use_up_shared_limit(session: Session, queue: str) -> None:
    session.run(f"SELECT alkstore.set_shared_limit('{queue}', concurrency => 1)")
    session.run(f"SELECT alkstore.enqueue('{queue}', '1')")
    assert len(session.run(f"SELECT * FROM alkstore.claim('{queue}', 'w')")) == 1


def executed_nodes(session: Session, sql: str) -> list[dict[str, Any]]:
    """Return the plan nodes of a statement and of its nested statements."""
    nodes: list[dict[str, Any]] = []

    def collect(notice: Any) -> None:
        nodes.append(json.loads(notice.message_primary.partition("plan:")[2])["Plan"])

    session.connection.add_notice_handler(collect)
    with session.connection.transaction():
        session.run(REPORT_PLANS)
        session.run(sql)
    session.connection.remove_notice_handler(collect)
    for node in nodes:
        nodes.extend(node.get("Plans", []))
    return nodes


def filters_removing(nodes: list[dict[str, Any]], rows: int) -> str:
    return "\n".join(n["Filter"] for n in nodes if n.get("Rows Removed by Filter", 0) >= rows)


def most_loops(nodes: list[dict[str, Any]], node_type: str) -> int:
    return max(int(node["Actual Loops"]) for node in nodes if node["Node Type"] == node_type)


@pytest.mark.parametrize("page_size", ["NULL", "10"])
def test_a_listing_hashes_the_paused_names(session: Session, page_size: str) -> None:
    listing = f"SELECT * FROM alkstore.active_tenants('q', n => {page_size})"
    for paused in SIZES:
        pause_tenants(session, paused)
        session.run("SELECT alkstore.enqueue('q/tenant=live', '1')")
        assert session.run(listing) == [("q/tenant=live",)]
        nodes = executed_nodes(session, listing)
        assert filters_removing(nodes, paused).count("hashed SubPlan") == 2  # ready and delayed
        assert most_loops(nodes, "ProjectSet") == 1  # each hash table is built once


@pytest.mark.parametrize("paused", SIZES)
def test_shared_limits_finds_paused_names_by_key(session: Session, paused: int) -> None:
    held_by = "SELECT held_by FROM alkstore.shared_limits"
    pause_tenants(session, paused)
    use_up_shared_limit(session, "q")
    assert session.run(held_by) == [(None,)]
    without_statistics = executed_nodes(session, held_by)
    session.run("ANALYZE alkstore._job, alkstore._paused_queue")
    for nodes in (without_statistics, executed_nodes(session, held_by)):
        assert filters_removing(nodes, paused).count(" -> ") == 2  # ready and delayed
        assert most_loops(nodes, "Aggregate") == 1  # the object is built once


def test_each_shared_limit_leaves_out_its_own_paused_tenants(session: Session) -> None:
    for queue in "abc":
        use_up_shared_limit(session, queue)
        session.run(f"SELECT alkstore.enqueue('{queue}/tenant=t', '1')")
    session.run("SELECT alkstore.pause('a/tenant=t'), alkstore.pause('c/tenant=t')")
    rows = session.run("SELECT queue, held_by FROM alkstore.shared_limits ORDER BY queue")
    assert rows == [("a", None), ("b", "concurrency"), ("c", None)]
