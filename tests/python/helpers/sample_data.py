"""Sample data for an online shop: an hour of activity with several problems to diagnose."""

import random

import alkstore
from alkstore.tasks.core.schedules.calendars import Daily
from alkstore.tasks.core.schedules.periodic import register
from alkstore.tasks.core.schedules.schedule_rows import PeriodicTask
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.clock import Clock

# For each queue: jobs per minute, median run time in milliseconds, and failure rate.
WORK = {"emails": (90, 80, 0.02), "invoices": (8, 1100, 0), "thumbnails": (45, 350, 0.01)}
WORK |= {"webhooks": (60, 160, 0.04), "reports": (3, 9000, 0)}

TRACEBACK = """\
SMTPRecipientsRefused: {'ada@example.com': (550, b'no such user')}
Traceback (most recent call last):
  File "/srv/shop/tasks.py", line 48, in send_receipt
    mail.send(to, render("receipt.txt", order=order))
  File "/srv/shop/mail.py", line 31, in send
    smtp.sendmail(sender, [to], text)
smtplib.SMTPRecipientsRefused: {'ada@example.com': (550, b'no such user')}"""


def task(name: str, *args: object, **kwargs: object) -> dict[str, object]:
    """Return the payload of a task."""
    return {"task": f"shop.{name}", "args": args, "kwargs": kwargs}


def create_sample_data(store: alkstore.Store, clock: Clock) -> None:
    """Create the sample data, advancing the clock by an hour and 30 seconds."""
    rng = random.Random(7)
    hooks = store.queue("webhooks", max_attempts=1)
    store.lead_schedules("shop-1:4011", 4000)
    daily = Daily("03:00", "Europe/Berlin")
    digest = PeriodicTask(
        name="shop.send_digest", schedule=daily, queue="emails", payload=task("send_digest")
    )
    register(store, "shop", [digest], ["emails"])
    store.acquire_lock("reindex-search", "shop-1:4011", 4000)
    orders = store.stream("orders")
    orders.subscribe("billing")
    for minute in range(61):
        for queue, (jobs, took_ms, failure_rate) in WORK.items():
            if queue == "reports" and minute > 37:  # its worker stopped and was not restarted
                continue
            if queue == "webhooks" and minute > 44:  # a partner is down
                failure_rate = 0.5
            jobs = round(jobs * (1 + 0.4 * rng.random()) * (3 if 20 < minute < 28 else 1))
            took = [0] * 20
            for _ in range(jobs):
                took[int(rng.lognormvariate(0, 0.5) * took_ms).bit_length()] += 1
            failed = round(jobs * failure_rate)
            check_in(
                *(store, "shop-1:4011", queue, 8), done=jobs - failed, retried=failed, took=took
            )
        if minute == 45:
            errors = [
                "HTTPError: 503 Service Unavailable for https://hooks.example.com/orders/{}"
            ] * 31
            errors += ["TimeoutError: no answer from hooks.example.com, order {}"] * 12
            errors += ["KeyError: 'customer'"] * 4
            hooks.enqueue_batch([task("notify", "order.paid", order=7000 + n) for n in range(47)])
            for job, error in zip(hooks.claim_batch("shop-1:4011", 47), errors, strict=True):
                job.fail(error.format(job.payload["kwargs"]["order"]))
        if minute == 48:
            store.queue("reports").enqueue_batch(
                [task("sales_report", month=n) for n in range(1, 13)]
            )
            store.schedule("exchange-rates", "@every 5m", "imports", {"source": "ecb"})
            store.queue("emails").enqueue(task("send_receipt", 4711, to="ada@example.com"))
            email = store.queue("emails").claim_one("shop-2:88")
            assert email is not None
            email.fail(TRACEBACK)
        if minute == 30:
            orders.publish_batch([{"order": n} for n in range(17)])
        if minute == 54:  # a worker claims this job and then dies
            store.queue("imports").enqueue(task("import_catalog", "catalog.xml"))
            store.queue("imports").claim_one("shop-3:17")
        clock.advance(60 if minute < 60 else 30)
    store.queue("invoices").enqueue_batch([task("bill", n) for n in range(40)], delay_s=5400)
    store.queue("thumbnails").enqueue_batch([task("resize", n, width=320) for n in range(9)])
    store.queue("thumbnails").claim_batch("shop-1:4011", 5)
    store.outbox("crm").enqueue({"contact": 12, "changed": ["phone"]})
    for worker in ("shop-1:4011", "shop-2:88"):
        for queue in WORK.keys() - {"reports"} | {"imports"}:
            busy = 5 if (worker, queue) == ("shop-1:4011", "thumbnails") else 0
            check_in(store, worker, queue, 8, busy=busy)
