"""The examples of docs/guides/status.md do what the page says."""

from contextlib import closing
from decimal import Decimal

import pytest

from alkstore import Retry
from alkstore.cli.main import main
from alkstore.tasks import App
from tests.python.documents.guides import granted, loaded, read
from tests.python.helpers.manual import blocks, run_python

pytestmark = pytest.mark.slow

PAGE = read("guides/status", "python")


def test_an_export_resumes_from_its_checkpoint(target: str) -> None:
    numbers = []

    def export_page(number: int) -> None:
        numbers.append(number)
        if len(numbers) == 3:
            raise Retry("the disk is full", 0)

    with loaded(PAGE, target) as page:
        page.export_page = export_page
        page.app.worker(burst=True).run()
    assert numbers == [0, 1, 2, 2, 3, 4]


def test_each_role_needs_only_its_own_grants(pg_url: str) -> None:
    for queue in ("sums", "exports"):
        with granted("grant_operator", pg_url) as url:
            assert main(["history", queue, "--keep", "1d", "--url", url]) == 0
    with (
        loaded(PAGE.replace("grant_operator", ""), pg_url) as page,
        granted("grant_application", pg_url) as url,
        closing(App(url)) as web,
    ):

        @web.task(name=page.add.name, queue="sums", keep_result=True)
        def add(prices: list[Decimal]) -> Decimal:
            raise NotImplementedError

        run_python(blocks(PAGE, "python")[1], url, {"add": add, "job_id": page.job_id})
        job_id = add.enqueue([])
        assert add.cancel(job_id)
        assert add.get_status(job_id).state == "cancelled"
