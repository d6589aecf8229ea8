"""A `sampled` test keeps every value of its parameters in CI."""

import pytest

from tests.python.helpers.tiers import redundant, unsampled

pytestmark = pytest.mark.slow

ENGINES = """
import pytest
from pytest import mark, param

@pytest.fixture(params=["s", "p"])
def engine(): ...
"""


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ("(1, 1), (1, 2), (2, 1), (2, 2)", "s-1-1 s-2-1 p-1-2 p-2-2"),
        ("([], 1), ([], 1)", "s-a0-1 p-a1-1"),
        ("param(1, 1, marks=mark.slow), (2, 2)", "s-1-1 s-2-2 p-2-2"),
        ("param(1, 1, marks=mark.matrix), (2, 2)", "s-2-2 p-2-2"),
    ],
    ids=["rows", "unhashable", "both engines in make test", "both engines in CI"],
)
def test_a_sample_has_each_engine_and_row(pytester, monkeypatch, values, expected):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini("[pytest]\nmarkers =\n sampled\n slow\n matrix")
    test = f"@mark.parametrize(('a', 'b'), [{values}])\ndef test_NAME(engine, a, b): ...\n"
    items = pytester.getitems(
        f"{ENGINES}{test.replace('NAME', 'whole')}@mark.sampled\n{test.replace('NAME', 'part')}"
    )
    omitted = unsampled(items)
    assert {item.originalname for item in omitted} <= {"test_part"}
    kept = [item for item in items if item not in omitted and not item.get_closest_marker("matrix")]
    assert [i.callspec.id for i in kept if i.originalname == "test_part"] == expected.split()


def test_each_matrix_value_keeps_one_case(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini("[pytest]\nmarkers =\n sampled\n matrix")
    values = "@mark.parametrize('a', [param(n, marks=mark.matrix) for n in range(3)])"
    items = pytester.getitems(f"{ENGINES}@mark.sampled\n{values}\ndef test_it(engine, a): ...")
    kept = set(items) - redundant(items)
    assert sorted(item.callspec.params["a"] for item in kept) == [0, 1, 2]
