"""Tests the torture audit's checks of batches, and that the workload exposes faults in the SQL."""

from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from alkstore._engines.installers import installer
from tests.model import faults
from tests.model.drivers import Sqlite
from tests.python.tools.torture_journals import NOW, Scenario
from tests.torture import audit_batches
from tests.torture.batch_workload import Batcher, remove_batches
from tests.torture.history import History
from tests.torture.journal import read

pytestmark = pytest.mark.slow

CHILD_ID = 2
EARLY = "parent p started before its child c had ended"
TWICE = "parent p was started twice"


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Scenario:
    """A round in which the parent p has the child c."""
    scenario = Scenario(tmp_path, monkeypatch)
    add_child(scenario, "c")
    return scenario


def add_child(scenario: Scenario, token: str, result: Any = True) -> None:
    scenario.call(
        "producer", "add_children", result, parent="p", children={token: CHILD_ID}, always=True
    )


def claim(scenario: Scenario, token: str, attempt: int = 1, at: int = NOW) -> None:
    scenario.call("worker", "claim_members", [[token, attempt, at, at + 2]])


def end(scenario: Scenario, token: str, by: str = "ack", result: Any = True) -> None:
    scenario.call(f"ender of {token}", "end_member", result, token=token, by=by)


def see(scenario: Scenario, *outcomes: str | None) -> None:
    rows = [[CHILD_ID, outcome] for outcome in outcomes]
    scenario.call("worker", "read_children", rows, token="p")


def run_parent(scenario: Scenario) -> None:
    claim(scenario, "p")
    end(scenario, "p")


# -- Starting early


@pytest.mark.parametrize("by", ["ack", "fail", "cancel"])
@pytest.mark.parametrize("early", [True, False])
def test_a_parent_must_start_after_its_child_has_ended(
    scenario: Scenario, by: str, early: bool
) -> None:
    if early:
        run_parent(scenario)
    end(scenario, "c", by)
    if not early:
        run_parent(scenario)
    assert scenario.findings() == [EARLY] * early


@pytest.mark.parametrize("keep", [True, False])
def test_a_parent_must_not_start_while_an_ack_is_uncommitted(
    scenario: Scenario, keep: bool
) -> None:
    scenario.journal("ender of c").begin()
    end(scenario, "c")
    run_parent(scenario)
    with scenario.journal("ender of c").end(keep=keep):
        pass
    if not keep:
        claim(scenario, "c", 2)
    assert scenario.findings() == [EARLY]


def test_a_running_parent_must_not_see_a_live_child(scenario: Scenario) -> None:
    run_parent(scenario)
    see(scenario, None)
    assert scenario.findings() == [EARLY]


@pytest.mark.parametrize(("added", "early"), [(True, 1), (False, 0), (..., 0)])
def test_a_parent_waits_for_a_later_child_only_if_it_was_added(
    scenario: Scenario, added: Any, early: int
) -> None:
    add_child(scenario, "later", added)
    end(scenario, "c")
    run_parent(scenario)
    end(scenario, "later")
    assert scenario.findings() == ["parent p started before its child later had ended"] * early


# -- Failed children


@pytest.mark.parametrize(
    ("by", "runs", "findings"),
    [
        ("ack", True, []),
        ("ack", False, ["parent p is lost"]),
        ("fail", False, []),
        ("fail", True, ["parent p started although its child c had failed"]),
        ("cancel", True, ["parent p started although its child c had failed"]),
    ],
)
def test_a_parent_without_always_must_run_exactly_if_its_child_was_acked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, by: str, runs: bool, findings: list[str]
) -> None:
    scenario = Scenario(tmp_path, monkeypatch)
    children = {"c": CHILD_ID}
    scenario.call("producer", "add_children", True, parent="p", children=children, always=False)
    end(scenario, "c", by)
    if runs:
        run_parent(scenario)
    assert scenario.findings() == findings


# -- Lost parents


@pytest.mark.parametrize(("result", "lost"), [(True, 0), (..., 0), (False, 1)])
def test_a_parent_that_no_call_ended_is_lost(scenario: Scenario, result: Any, lost: int) -> None:
    end(scenario, "c")
    end(scenario, "p", "cancel", result)
    assert scenario.findings() == ["parent p is lost"] * lost


def test_a_parent_that_waits_forever_is_reported(scenario: Scenario) -> None:
    end(scenario, "c")
    scenario.undrained.append("p")
    assert scenario.findings() == ["job p of a batch was still live after the queues were drained"]


# -- Starting twice


@pytest.mark.parametrize(("attempt", "after_s", "twice"), [(2, 3, 0), (2, 2, 1), (1, 3, 1)])
def test_a_parent_starts_again_only_after_its_lease_has_expired(
    scenario: Scenario, attempt: int, after_s: int, twice: int
) -> None:
    claim(scenario, "p")
    claim(scenario, "p", attempt, NOW + after_s)
    end(scenario, "p")
    assert scenario.findings() == [TWICE] * twice


def test_a_parent_must_not_start_after_its_ack(scenario: Scenario) -> None:
    run_parent(scenario)
    claim(scenario, "p", 2, NOW + 9)
    assert scenario.findings() == [TWICE]


def test_a_parent_must_not_end_twice(scenario: Scenario) -> None:
    run_parent(scenario)
    end(scenario, "p")
    assert scenario.findings() == [TWICE]


# -- The rows of child_jobs


@pytest.mark.parametrize(
    ("by", "seen", "findings"),
    [
        ("ack", [], []),
        ("fail", ["dead"], []),
        ("cancel", ["cancelled"], []),
        (None, ["dead"], []),
        ("ack", ["dead"], ["child_jobs showed dead for c instead of no row"]),
        ("cancel", [], ["child_jobs showed no row for c instead of cancelled"]),
        (None, [], ["child_jobs showed no row for c instead of dead"]),
    ],
)
def test_a_running_parent_must_see_how_its_child_ended(
    scenario: Scenario, by: str | None, seen: list[str], findings: list[str]
) -> None:
    if by:
        end(scenario, "c", by)
    claim(scenario, "p")
    see(scenario, *seen)
    end(scenario, "p")
    assert scenario.findings() == findings


def test_a_cancelled_parent_may_see_no_rows(scenario: Scenario) -> None:
    end(scenario, "c", "fail")
    claim(scenario, "p")
    end(scenario, "p", "cancel")
    see(scenario)
    assert scenario.findings() == []


def test_a_row_that_outlives_its_parent_is_reported(scenario: Scenario) -> None:
    run_parent(scenario)
    scenario.child_jobs.append([1, CHILD_ID, "q", "dead"])
    assert scenario.findings() == ["the row of child 2 (dead) outlived its parent 1"]


# -- The workload and the audit together


@pytest.mark.parametrize(
    ("fault", "finding"),
    [
        (None, None),
        ("a parent starts when one child has ended", "started before its child"),
        ("a dead child keeps its parent waiting", "was still live"),
        ("a cancelled child counts as acked", "showed no row"),
        ("a parent runs after a failed child", "had failed"),
        ("the rows of children outlive their parent", "outlived its parent"),
    ],
)
def test_the_workload_exposes_a_fault_in_the_sql(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fault: str | None, finding: str | None
) -> None:
    monkeypatch.setattr(Batcher, "pause", lambda *_: None)
    folder = tmp_path / "round"  # The name seeds the workload.
    folder.mkdir()
    sql = installer("sqlite")
    with closing(Sqlite(":memory:")) as driver:
        driver.script(sql.replace(*faults.CHILDREN[fault][1]) if fault else sql)
        driver.script(driver.FROZEN_CLOCK)
        batcher = Batcher("sqlite", "", folder, "batcher", driver=driver)
        for now in range(500):
            driver.set_now(now)
            batcher.step()
        driver.set_now(1000)
        batcher.drain()
        undrained = remove_batches(driver, "sqlite")
        final = {"undrained": undrained, "child_jobs": driver.child_jobs()}
    history = History(read(folder), {"jobs": [], "business": [], "booked": []})
    stats: Counter[str] = Counter()
    findings = list(audit_batches.findings(history, final, stats))
    assert any(finding in text for text in findings) if finding else findings == []
    assert stats["nested batches"] > 0
