"""The examples of docs/guides/testing.md do what the page says."""

import pytest

from tests.python.documents.guides import loaded, read
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/testing", "python")
TESTS = blocks(PAGE, "python")[0]
SHOP = blocks(read("guides/transactions", "python", "sql"), "python")[0]


def test_the_other_examples_run_with_the_named_grants(target: str) -> None:
    with loaded(PAGE.replace(TESTS, ""), target) as page:
        assert [job.payload for job in page.sent] == [{"to": "ada"}]


def test_pytest_runs_the_test_in_a_database_of_its_own(
    engine: str, target: str, pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    tests = TESTS
    if engine == "postgres":
        monkeypatch.setenv("ALKSTORE_TEST_URL", target.replace(":", "+psycopg:", 1))
        tests = TESTS.replace('f"sqlite:///{alkstore_url}"', "alkstore_url")
    pytester.makepyfile(shop=SHOP, test_shop=tests)
    pytester.runpytest_subprocess().assert_outcomes(passed=1)
    assert not (pytester.path / "app.db").exists()
