"""The dashboard's overview compares run times through a router."""

import json

import psycopg

from alkstore._ops.monitoring import task_stats
from tests.harness.front import rows, shards_of
from tests.python.helpers.clock import Clock
from tests.python.helpers.dashboard import seen


def test_the_overview_names_the_slower_tasks_of_every_shard(pg_url, monkeypatch):
    monkeypatch.setattr(task_stats, "_TIMEOUT_S", 60)
    for queue, shard in zip("ca", shards_of(pg_url), strict=True):
        clock = Clock(shard)
        for ms in (80, 320):
            clock.advance(2 * 86400)
            tasks = json.dumps([{"task": "resize", "done": 30, "took": {ms: 30}}])
            rows(shard, f"SELECT alkstore.check_in_tasks('{queue}', '{tasks}'::text)")
    text = seen(pg_url, "/").text
    assert "resize in a is 4" in text
    assert "resize in c is 4" in text


def test_the_overview_opens_if_a_shard_is_too_slow_to_compare_tasks(pg_url, monkeypatch):
    monkeypatch.setattr(task_stats, "_TIMEOUT_S", 0.5)
    with psycopg.connect(shards_of(pg_url)[1]) as connection:
        # This locks only the view. LOCK would include its table, which doctor also reads.
        connection.execute("ALTER VIEW alkstore.task_stats SET (security_barrier)")
        assert "The check for failing and slower tasks timed out." in seen(pg_url, "/").text
