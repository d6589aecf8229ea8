"""The contract's clause IDs are unique, and its enqueue example works."""

import re
from datetime import timedelta
from pathlib import Path

import pytest

import alkstore
from tests.harness.contract import ROOT, clauses
from tests.python.helpers.workers import execute

pytestmark = pytest.mark.slow


def test_a_clause_id_on_two_pages_is_reported(tmp_path: Path) -> None:
    folder = tmp_path / "docs/contract"
    folder.mkdir(parents=True)
    for name in ("a.md", "b.md"):
        (folder / name).write_text("# Title\n\n## [ack]\n\nA rule.\n")
    with pytest.raises(ValueError, match=r"\[ack\] is in both a\.md and b\.md"):
        clauses(tmp_path)


def test_the_enqueue_example_adds_a_delayed_job(store: alkstore.Store, engine: str) -> None:
    page = (ROOT / "docs/contract/enqueuing.md").read_text(encoding="utf-8")
    [postgres, sqlite] = re.findall(r"^(.*);  -- ", page, re.MULTILINE)
    [(job_id,)] = execute(store, postgres if engine == "postgres" else sqlite)
    job = store.queue("emails").get_job(job_id)
    assert (job.payload, job.run_at - job.created_at) == ({"user": 7}, timedelta(seconds=61))
