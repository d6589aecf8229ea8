"""The examples of docs/guides/erasure.md do what the page says."""

import pytest

from tests.python.documents.guides import for_engine, loaded, read, run_sql
from tests.python.helpers.erasure import search
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/erasure", "python", "sql")


def test_the_examples_erase_the_tenant(engine, target):
    with loaded(PAGE, target) as page:
        assert search(target, "acme") == []
        page.send.using(tenant="acme").enqueue("bob")
    assert run_sql(PAGE, target, for_engine(engine, *blocks(PAGE, "sql"))) in (["t"], ["1"])
    assert search(target, "acme") == []
