"""A shop's queues on a bad morning: an hour of work, and what somebody is called for."""

from __future__ import annotations

import random

import alkstore
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.clock import Clock

# Jobs a minute, milliseconds that most take, and the share that fails.
WORK = {"emails": (90, 80, 0.02), "invoices": (8, 1100, 0), "thumbnails": (45, 350, 0.01)}
WORK |= {"webhooks": (60, 160, 0.04), "reports": (3, 9000, 0)}

TRACEBACK = """\
SMTPRecipientsRefused: {'ada@example.com': (550, b'no such user')}
Traceback (most recent call last):
  File "mail.py", line 31, in send
    smtp.sendmail(sender, [to], text)"""


def bad_morning(store: alkstore.Store, clock: Clock) -> None:
    """An hour and half a minute of it, by the clock."""
    chance = random.Random(7)
    hooks = store.queue("webhooks", max_attempts=1)
    store.lead_schedules("shop-1:4011", 4000)
    store.schedule("daily-digest", "@every 1d", "emails", {"template": "digest"})
    store.acquire_lock("reindex-search", "shop-1:4011", 4000)
    orders = store.stream("orders")
    orders.subscribe("billing")
    for minute in range(61):
        for queue, (jobs, took_ms, bad) in WORK.items():
            if queue == "reports" and minute > 37:  # its worker was not started again
                continue
            if queue == "webhooks" and minute > 44:  # a partner is down
                bad = 0.5
            jobs = round(jobs * (1 + 0.4 * chance.random()) * (3 if 20 < minute < 28 else 1))
            took = [0] * 20
            for _ in range(jobs):
                took[int(chance.lognormvariate(0, 0.5) * took_ms).bit_length()] += 1
            failed = round(jobs * bad)
            check_in(
                *(store, "shop-1:4011", queue, 8), done=jobs - failed, retried=failed, took=took
            )
        if minute == 45:
            errors = [
                "HTTPError: 503 Service Unavailable for https://hooks.example.com/orders/{}"
            ] * 31
            errors += ["TimeoutError: no answer from hooks.example.com, order {}"] * 12
            errors += ["KeyError: 'customer'"] * 4
            hooks.enqueue_batch([{"event": "order.paid", "order": 7000 + n} for n in range(47)])
            for job, error in zip(hooks.claim_batch("shop-1:4011", 47), errors, strict=True):
                job.fail(error.format(job.payload["order"]))
        if minute == 48:
            store.queue("reports").enqueue_batch([{"month": n} for n in range(1, 13)])
            store.schedule("exchange-rates", "@every 5m", "imports", {"source": "ecb"})
            store.queue("emails").enqueue({"to": "ada@example.com", "order": 4711})
            letter = store.queue("emails").claim_one("shop-2:88")
            assert letter is not None
            letter.fail(TRACEBACK)
        if minute == 30:
            orders.publish_batch([{"order": n} for n in range(17)])
        if minute == 54:  # and then its worker vanishes
            store.queue("imports").enqueue({"file": "catalogue.xml", "rows": 418_220})
            store.queue("imports").claim_one("shop-3:17")
        clock.advance(60 if minute < 60 else 30)
    store.queue("invoices").enqueue_batch([{"invoice": n} for n in range(40)], delay_s=5400)
    store.queue("thumbnails").enqueue_batch([{"picture": n} for n in range(9)])
    store.queue("thumbnails").claim_batch("shop-1:4011", 5)
    store.outbox("crm").enqueue({"contact": 12, "changed": ["phone"]})
    for worker in ("shop-1:4011", "shop-2:88"):
        for queue in WORK.keys() - {"reports"} | {"imports"}:
            busy = 5 if (worker, queue) == ("shop-1:4011", "thumbnails") else 0
            check_in(store, worker, queue, 8, busy=busy)
