"""A cached result neither contradicts a newer one on its page, nor hides an outage."""

import pytest

from alkstore._ops import cache
from alkstore.web.cached_views import CachedViews
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.dashboard import dashboard, get
from tests.python.helpers.outage import outage


@pytest.fixture
def app(target, store, clock, monkeypatch):
    """A dashboard whose overview stays cached, as it does under a large backlog."""
    check_in(store, "w", "q", 1)
    read = CachedViews._read_in_snapshot

    def read_with_ttl(self, query, *args):
        result = read(self, query, *args)
        is_slow = query.__name__ == "_read_overview"
        monkeypatch.setattr(cache, "_TTL_FACTOR", 1e9 if is_slow else 0)
        return result

    monkeypatch.setattr(CachedViews, "_read_in_snapshot", read_with_ttl)
    app = dashboard(target)
    get(app, "")
    return app


def test_a_queue_counts_at_least_the_jobs_that_it_lists(app, store):
    store.queue("q").enqueue_batch([1, 2])
    assert get(app, "").rows[1][6] == ""
    assert "Backlog Peak 2, latest 2" in get(app, "queue?queue=q").text


def test_a_cached_page_reports_an_outage(app, target):
    with outage(target):
        assert app.get("/").status_code == 503
