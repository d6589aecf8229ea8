"""Progress and results after the installer has replaced a lost table."""

from pathlib import Path

import pytest

import alkstore
from tests.python.helpers.erasure import search
from tests.python.sql.lost_tables import lose

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("table", "state", "progress"),
    [("key", "succeeded", "half"), ("status", "succeeded", None), ("job_2", "unknown", None)],
)
def test_progress_ends_with_its_job_after_data_loss(
    tmp_path: Path, table: str, state: str, progress: str | None
) -> None:
    target = str(tmp_path / "app.db")
    alkstore.install(target)
    with alkstore.open(target) as store:
        queue = store.queue("q")
        queue.set_history(60)
        queue.enqueue(0)
        [job] = queue.claim_batch("w", 1)
        assert job.set_progress("half")
        lose("sqlite", target, "", f"__alkstore_{table}")
        job.ack()
        status = queue.get_status(job.id)
        assert (status.state, status.progress) == (state, progress)
        assert len(search(target, "half")) == (progress is not None)
