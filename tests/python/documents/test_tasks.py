"""The examples of docs/guides/tasks.md do what the page says."""

import re
from contextlib import closing
from types import ModuleType

from alkstore import Limit
from alkstore.testing import drain, enqueued
from tests.python.documents.guides import read
from tests.python.documents.test_readme import blocks, run_python
from tests.python.helpers.workers import execute

PAGE = read("guides/tasks", "python", "sql")


def test_the_examples_run_as_one_program(engine, target):
    page = ModuleType("shop")
    *examples, worker = blocks(PAGE, "python")
    for example in examples:
        run_python(example, target, vars(page))
    with closing(page.app) as app:
        assert page.welcome.name == "shop.welcome"
        assert len(enqueued(page.welcome)) == 3 + 99 + 3
        run_python(worker, target, vars(page))
        delayed = enqueued(page.welcome)
        assert (len(delayed), delayed[0]) == (3, {"user_id": page.user_id, "joined": page.now})
        assert app.store.queue("sms").get_limit() == Limit(3, 10, 1)

        [sql] = blocks(PAGE, "sql")
        execute(app.store, sql if engine == "sqlite" else re.search("SELECT .*", sql)[0])
        assert enqueued(page.charge) == [{"order_id": 7}]

        request_ids = []
        record = app.task(lambda: request_ids.append(page.request_id.get()))
        token = page.request_id.set("r7")
        record.enqueue()
        page.request_id.reset(token)
        record.enqueue()
        assert drain(app) == 3
        assert request_ids == ["r7", None]
        assert app.store.queue("default").dead_jobs() == []

        job_id = page.import_file.enqueue("no such file")
        assert drain(app) == 1
        assert app.store.queue("imports").get_job(job_id).state == "pending"
