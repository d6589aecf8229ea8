"""The examples under "Wait for an approval" in docs/guides/workflows.md run one job per order."""

import re

import pytest

from tests.python.documents.guides import at_once, django_project, for_engine, loaded, read, run_sql
from tests.python.helpers.manual import blocks, run_with_log
from tests.python.helpers.workers import count

pytestmark = pytest.mark.slow

PAGE = read("guides/workflows", "python", "sql")
SECTION = PAGE.partition("\n## Wait for an approval\n")[2].partition("\n## ")[0]
[TASKS] = blocks(SECTION, "python")
WAIT, SIGNAL = blocks(SECTION, "sql")
DAY = 86400


@pytest.fixture(params=["orders", "orders/tenant=acme"])
def queue(request, store):
    return store.queue(request.param)


@pytest.fixture
def page(queue, target):
    code = f'from alkstore.tasks import App\napp = App("app.db")\n{TASKS}'
    code = "decisions = []\n" + re.sub(r'return ("ship".*)', r"decisions.append(\1)", code)
    if queue.name != "orders":
        code = code.replace("using(", 'using(tenant="acme", ')
        code = code.replace('queue("orders")', f'queue("{queue.name}")')
    with loaded(f"grant_producer grant_worker\n```python\n{code}```\n", target) as page:
        yield page


@pytest.mark.sampled
def test_a_task_runs_at_the_approval_or_the_timeout(page, store, engine, queue):
    assert not page.approve(2)  # too early
    ids = [page.request_approval(order) for order in (1, 2)]
    assert page.approve(1)
    for results in (["ship"], ["ship", "cancel"]):
        page.app.worker(burst=True).run()
        assert page.decisions == results
        queue.reschedule(ids[1], delay_s=0)  # as if the day had passed
    assert [page.approve(1), page.approve(2)] == [False, False]
    assert count(store, engine, "true") == 0


@pytest.mark.sampled
def test_a_signal_that_races_with_the_timeout_reports_what_the_job_sees(page, queue, clock):
    orders = range(40)
    for order in orders:
        page.request_approval(order)
    clock.advance(DAY)
    calls = [call for order in orders for call in ((page.approve, order), (queue.claim_one, "w"))]
    results = at_once(lambda function, argument: function(argument), calls)
    jobs = [*filter(None, results[1::2]), *queue.claim_batch("w", 100)]
    assert sorted(tuple(job.payload["args"]) for job in jobs) == list(enumerate(results[::2]))


@pytest.mark.parametrize(("waited_s", "approved"), [(0, True), (DAY, True), (DAY, False)])
def test_sql_accepts_a_signal_until_the_claim(
    queue, store, engine, target, clock, waited_s, approved
):
    def run(block):
        script = for_engine(engine, block).replace("'orders'", f"'{queue.name}'")
        return run_sql("grant_producer", target, script)

    accepted, refused = (["1"], []) if engine == "sqlite" else (["t"], ["f"])
    assert run(SIGNAL) == refused
    run(WAIT)
    assert queue.claim_one("w") is None
    clock.advance(waited_s)
    if approved:
        assert run(SIGNAL) == accepted
    job = queue.claim_one("w")
    assert job.payload == {"order": 7, "approved": approved}
    assert run(SIGNAL) == refused
    assert job.release()
    assert run(SIGNAL) == refused
    assert count(store, engine, "true") == 1


DJANGO = """
```python
# settings.py
TASKS["default"]["QUEUES"].append("orders")
```
```python
# shop/tasks.py
from django.tasks import task
from alkstore.django import store
from alkstore.django.tasks import task_options
{}
```
```python
from django.core.management import call_command
from shop.tasks import approve, decide, request_approval, store
call_command("migrate")
store.queue("orders").set_history(keep_s=600)
result = request_approval(7)
first = approve(7)
call_command("alkstore_worker", "--burst")
print([first, decide.get_result(result.id).return_value, approve(7)])
```
"""


def test_the_django_form_runs(tmp_path):
    decorators = re.findall(r"`(@task.*?)`", SECTION)
    code = "\n".join([*decorators, *TASKS.replace("app.store", "store").splitlines()[1:]])
    django_project(DJANGO.format(code), tmp_path)
    command = "unset PGDATABASE; python manage.py shell -c 'import session'"
    assert "[True, 'ship', False]" in run_with_log(command, tmp_path)
