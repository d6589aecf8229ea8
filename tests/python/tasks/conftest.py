from contextlib import closing

import pytest

from alkstore.tasks import App


@pytest.fixture
def app():
    """An app on an in-memory database, for tests in which the engine does not matter."""
    with closing(App(":memory:")) as app:
        yield app


@pytest.fixture
def engine_app(installed_target):
    """An app on each engine."""
    with closing(App(installed_target)) as app:
        yield app
