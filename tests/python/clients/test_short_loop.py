"""The short worker loop in docs/guides/other-languages.md, as printed."""

import subprocess

from tests.python.helpers.languages import snippet
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone


@on_postgres
def test_the_short_loop_acks_and_retries(store, worker_target, node_project):
    webhooks = store.queue("webhooks", max_attempts=2, backoff_base_s=0)
    failing, done = webhooks.enqueue_batch([None, {"name": "Ada"}])
    (node_project / "loop.mjs").write_text(snippet("A short loop"))
    command = ["node", node_project / "loop.mjs", worker_target]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as loop:
        try:
            until(lambda: is_gone(webhooks, done) and webhooks.get_job(failing).last_error)
        finally:
            loop.kill()
        assert loop.stdout.read() == "welcome, Ada\n"
    dead = webhooks.get_job(failing)
    assert (dead.attempts, dead.last_error.partition(":")[0]) == (2, "TypeError")
