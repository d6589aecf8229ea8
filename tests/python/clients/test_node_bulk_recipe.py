"""The Node.js form of "Handle many jobs at once" in docs/guides/workers.md."""

import json
from itertools import chain

from tests.python.documents.guides import section
from tests.python.helpers.manual import blocks
from tests.python.helpers.nodejs import PRELUDE

[RECIPE] = blocks(section("guides/workers", "Handle many jobs at once"), "js")


def test_jobs_share_calls_and_only_the_bad_document_dies(run_node, store):
    queue = store.queue("webhooks", backoff_base_s=0)
    queue.enqueue_batch([None, *({"id": n} for n in range(2, 251))])
    code = """
        async function indexAll(documents) {
          console.log(JSON.stringify(documents.map((document) => document.id)));
        }
        await drain(index, { concurrency: 100 });"""
    imported, recipe = RECIPE.split("\n", 1)
    assert imported in PRELUDE
    calls = [json.loads(line) for line in run_node(recipe + code)[0].splitlines()]
    assert sorted(chain(*calls)) == list(range(2, 251))
    assert max(map(len, calls)) > 1
    assert [job.id for job in queue.dead_jobs()] == [1]
    assert queue.live_jobs() == []
