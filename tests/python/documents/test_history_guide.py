"""The examples of docs/guides/history.md do what the page says."""

import json

import pytest

import alkstore
from alkstore.cli.main import main
from tests.python.documents.guides import for_engine, granted, loaded, read, run_sql
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/history", "python", "sql")


def test_the_examples_show_that_job_123_ran(
    engine: str, target: str, capsys: pytest.CaptureFixture[str]
) -> None:
    query = for_engine(engine, blocks(PAGE, "sql")[1])
    with loaded(PAGE, target) as page:
        assert page.send.enqueue_batch(page.send.prepare("bob") for _ in range(122))[-1] == 123
        assert run_sql("grant_viewer", target, query) == []
        page.app.worker(burst=True).run()
    assert run_sql("grant_viewer", target, query) == ["1|done|"]
    with granted("grant_viewer", target) as url:
        assert main(["get", "123", "--json", "--url", url]) == 0
    [attempt] = json.loads(capsys.readouterr().out)["history"]
    assert attempt["outcome"] == "done"


def test_sql_turns_history_on(engine: str, target: str, store: alkstore.Store) -> None:
    run_sql("grant_operator", target, for_engine(engine, blocks(PAGE, "sql")[0]))
    emails = store.queue("emails")
    job_id = emails.enqueue(1)
    emails.cancel(job_id)
    assert emails.get_status(job_id).state == "cancelled"
