"""The debounce workload: producers replace the payloads of jobs while workers claim them.

Each key is in use for only one second, so that a round has many last payloads to check.
"""

import json
import time

from tests.model.drivers import CLAIM_COLUMNS, Row, Sqlite
from tests.torture.base_actor import Actor
from tests.torture.database import DEBOUNCED_QUEUE

# With this many attempts, a job ends only by an ack.
OPTIONS = {"max_attempts": 2**31 - 1, "visibility_timeout_s": 2}


class Debouncer(Actor):
    """The calls on the debounced queue. Producers and workers inherit them."""

    def debounce(self) -> None:
        """Send a few payloads for a key that other producers may be using too."""
        key = f"{self.round} {int(time.time())} {self.rng.choice('xy')}"
        for _ in range(self.rng.randint(1, 3)):
            self.send_payload(key)

    def send_payload(self, key: str) -> None:
        token = f"{self.round} {self.journal.actor} {self.journal.calls}"
        # Large payloads are stored separately.
        text = json.dumps(token) + " " * self.rng.choice((0, 0, 2500))
        delay_s, max_delay_s = self.rng.choice(((None, None), (0, 0), (0, None), (1, 1), (2, 5)))
        options = OPTIONS | {"unique_key": key, "delay_s": delay_s}

        def action() -> str:
            if delay_s is not None and self.rng.random() < 0.5:
                limited = options | {"max_delay_s": max_delay_s}
                job_id = self.driver.debounce(DEBOUNCED_QUEUE, text, limited)
                return "replaced" if job_id is None else "enqueued"
            # Packages before 0.18.0 make these calls, and may be running at the same time.
            while not self.driver.replace_job(DEBOUNCED_QUEUE, key, text, delay_s, max_delay_s):
                if self.driver.enqueue(DEBOUNCED_QUEUE, text, options) is not None:
                    return "enqueued"
            return "replaced"

        self.call("debounce", action, key=key, token=token)

    def enqueue_once(self) -> None:
        """Send an event that other producers may be sending too. Its job shares this queue."""
        key = f"{self.round} {int(time.time())}"
        token = f"{self.round} {self.journal.actor} {self.journal.calls}"
        options = OPTIONS | {"idempotency_ttl_s": 2**31 - 1}  # The clock jumps.
        arguments = DEBOUNCED_QUEUE, key, json.dumps(token), options
        self.call("send_once", lambda: self.driver.enqueue_once(*arguments), key=key, token=token)

    def claim_newest(self) -> list[Row]:
        """Claim by ID the job that producers are the most likely to be replacing."""
        jobs = "alkstore_jobs" if isinstance(self.driver, Sqlite) else "alkstore.jobs"
        [(id,)] = self.driver.run(
            f"SELECT max(job_id) FROM {jobs} WHERE queue = '{DEBOUNCED_QUEUE}'"
        )
        return list(self.driver.claim_job(DEBOUNCED_QUEUE, id, self.journal.actor))

    def run_debounced(self) -> int:
        """Claim jobs, journal their tokens and ack them. Return how many there were."""
        rows = []

        def claim() -> list[str]:
            by_id = self.claim_newest() if self.rng.random() < 0.3 else []
            rows.extend(by_id or self.driver.claim(DEBOUNCED_QUEUE, self.journal.actor, 7))
            return [json.loads(row[CLAIM_COLUMNS.index("payload")]) for row in rows]

        self.call("run_debounced", claim)
        ids, attempts = (
            [row[CLAIM_COLUMNS.index(c)] for row in rows] for c in ("job_id", "attempt")
        )
        if rows:
            self.call(
                "ack_debounced", lambda: self.driver.ack_batch(DEBOUNCED_QUEUE, ids, attempts)
            )
        return len(rows)
