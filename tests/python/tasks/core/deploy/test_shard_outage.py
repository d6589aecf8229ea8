"""What a worker stores before it serves a queue while a shard is down. See also `front`."""

from contextlib import closing

from alkstore.tasks import App
from alkstore.tasks.core.deploy.shard_outage import _prepare
from alkstore.tasks.core.deploy.startup import Startup


def test_a_tenant_is_served_only_with_the_limit_of_its_queue(pg_url):
    with closing(App(pg_url)) as app:
        app.task(lambda: None, name="report")
        app.limit("default", rate=5)
        startup = Startup(app._application(), ["default"], scheduler=False, burst=False)
        assert _prepare(startup, "default/tenant=acme") is None
        assert app.store.queue("default").get_limit() == (None, 5, 1)
