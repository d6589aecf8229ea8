"""Take the dashboard's screenshots: docs/web.png, web-dark.png, web-jobs.png and web-tasks.png.

    python -m docs.site.screenshots

They show a sample shop with several problems. Requires Chromium and the Inter font.
"""

import json
import random
import tempfile
from collections import Counter
from pathlib import Path

import alkstore
from tests.python.helpers.browser import browsing, served
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.clock import Clock
from tests.python.helpers.sample_data import create_sample_data, task

ROOT = Path(__file__).resolve().parents[2]
QUEUES = ("webhooks", "emails", "invoices", "reports", "imports")
VERBS = ("send", "render", "sync", "archive", "check", "export", "index", "sign", "merge", "purge")
SLOWER_TASK = "shop.invoices.render"
WORKER = "shop-1:4011"


def report_run_time(store: alkstore.Store, ms: int) -> None:
    tasks = json.dumps([{"task": "shop.resize", "done": 3000, "took": {ms: 3000}}])
    with store.transaction() as tx:
        sql = "INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES ('thumbnails', ?)"
        tx.connection.execute(sql, [tasks])


def capture_overview_and_jobs() -> None:
    with tempfile.TemporaryDirectory() as folder:
        target = str(Path(folder, "shop.db"))
        with alkstore.open(target) as store:
            clock = Clock(target)
            report_run_time(store, 80)
            clock.advance(2 * 86400)
            create_sample_data(store, clock)
            report_run_time(store, 320)
            webhooks = store.queue("webhooks")
            webhooks.set_limit(per_tenant=True, concurrency=3, rate=10)
            for tenant, jobs in {"acme": 240, "globex": 12, "initech": 3}.items():
                calls = [task("notify", "order.paid", order=8000 + n) for n in range(jobs)]
                webhooks.tenant(tenant).enqueue_batch(calls)
            clock.hide()
        with served(target, "--write") as link, browsing() as browser:
            page = browser.new_page(viewport={"width": 1140, "height": 720})
            page.goto(link)
            page.get_by_role("table").wait_for()
            for scheme, name in (("light", "web.png"), ("dark", "web-dark.png")):
                page.emulate_media(color_scheme=scheme)
                page.screenshot(path=ROOT / "docs" / name, full_page=True)
            page.emulate_media(color_scheme="light")
            page.set_viewport_size({"width": 1140, "height": 870})
            page.goto(f"{page.url}jobs?condition=dead&error=Timeout")
            for box in page.get_by_role("checkbox").all()[1:3]:
                box.check()
            page.screenshot(path=ROOT / "docs/web-jobs.png")


def add_statistics(store: alkstore.Store, clock: Clock) -> None:
    """Advance the clock by a week, with a check-in for each period that the database keeps."""
    rng = random.Random(7)
    steps = [21_600] * 24 + [3600] * 23 + [300] * 12
    for n, seconds in enumerate(steps):
        clock.advance(seconds)
        for queue in QUEUES:
            entries = []
            for position, verb in enumerate(VERBS, 1):
                name = f"shop.{queue}.{verb}"
                took_ms = 7 * len(queue) * position * (4 if name == SLOWER_TASK and n > 26 else 1)
                samples, weight = rng.randint(30, 50), seconds // 300
                retried = rng.randint(0, position % 3) * weight
                entry = {"task": name, "done": samples * weight - retried, "retried": retried}
                for key, ms in (("took", took_ms), ("waited", 40)):
                    times = Counter(int(rng.lognormvariate(0, 0.5) * ms) for _ in range(samples))
                    entry[key] = {value: count * weight for value, count in times.items()}
                entries.append(entry)
            check_in(store, WORKER, queue, 32, done=rng.randint(300, 500), took=[0] * 8 + [300])
            with store.transaction() as tx:
                sql = "INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES (?, ?)"
                tx.connection.execute(sql, (queue, json.dumps(entries)))


def capture_tasks() -> None:
    with tempfile.TemporaryDirectory() as folder:
        target = str(Path(folder, "shop.db"))
        with alkstore.open(target) as store:
            add_statistics(store, Clock(target))
        with served(target, "--write") as link, browsing() as browser:
            page = browser.new_page(viewport={"width": 1140, "height": 760})
            page.goto(link)
            page.wait_for_url("**/")
            page.goto(f"{page.url}tasks")
            page.screenshot(path=ROOT / "docs/web-tasks.png")


if __name__ == "__main__":
    capture_overview_and_jobs()
    capture_tasks()
