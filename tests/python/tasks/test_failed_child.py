"""A parent task dies without running after a failed child, unless its batch has `always`."""

from contextlib import closing

import pytest

from alkstore import Child
from alkstore.tasks import App
from alkstore.testing import drain
from tests.python.tasks.task_batches import declare


@pytest.fixture
def shop(engine_app):
    return declare(engine_app)


def chain(shop, length, queues=("reports", "parts")):
    """Return a step that fails, below `length` parents that alternate between the queues."""
    step = shop.part.prepare(-1)
    for number in range(length):
        step = shop.finish.using(queue=queues[number % len(queues)]).after([step]).prepare()
    return step


def test_the_parent_dies_with_the_first_line_of_its_childs_error(shop):
    job_id = shop.finish.after(map(shop.part.prepare, [-1, 1])).enqueue()
    shop.app.worker(burst=True, scheduler=False).run()
    status = shop.finish.wait(job_id, timeout_s=0)
    assert (status.state, status.error) == ("dead", f"job {job_id + 1} is dead: negative")
    assert shop.log == [1]


@pytest.mark.parametrize("runner", ["drain", "burst"])
@pytest.mark.parametrize(
    "queues",
    [("reports", "parts"), ("parts",), ("parts/tenant=a",)],
    ids=["two queues", "one queue", "a tenant"],
)
def test_a_chain_dies_up_to_the_parent_with_always(shop, runner, queues):
    job_id = shop.finish.after([chain(shop, 8, queues)], always=True).enqueue("last")
    if runner == "drain":
        drain(shop.app)
    else:
        shop.app.worker(burst=True, scheduler=False).run()
    assert shop.log == [("last", [Child(job_id + 1, queues[-1], "dead")])]


def test_a_nested_batch_keeps_its_own_always(shop):
    nested = shop.finish.after([shop.part.prepare(-1)], always=True).prepare("nested")
    shop.finish.after([nested]).enqueue("outer")
    drain(shop.app)
    assert [label for label, _ in shop.log] == ["nested", "outer"]


def test_inline_mode_calls_on_dead_for_each_parent(installed_target):
    with closing(App(installed_target, inline=True)) as app:
        shop, errors = declare(app), []
        app.on_dead(lambda dead: errors.append(dead.last_error.partition("\n")[0]))
        shop.finish.after([chain(shop, 1)]).enqueue()
    assert shop.log == []
    assert errors == [
        "negative",
        "job 3 is dead: negative",
        "job 2 is dead: job 3 is dead: negative",
    ]
