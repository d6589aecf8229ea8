"""Each job gets a new context of the active Flask application."""

import asyncio
from contextlib import closing, nullcontext

import flask
import pytest
from flask_sqlalchemy import SQLAlchemy

from alkstore.tasks import App, current_job
from alkstore.testing import adrain, drain
from tests.python.helpers.tiers import on_sqlite

RUNNERS = {
    "worker": lambda app: app.worker(burst=True).run(),
    "drain": drain,
    "adrain": lambda app: asyncio.run(adrain(app)),
    "inline": lambda app: None,
}


@on_sqlite
@pytest.mark.parametrize("runner", RUNNERS)
@pytest.mark.parametrize("activation", ["pushed", "lifespan"])
def test_jobs_do_not_share_a_context(target, runner, activation):
    web, app, events = flask.Flask("shop"), App(target, inline=runner == "inline"), []
    web.teardown_appcontext(lambda error: events.append(f"closed {flask.g.get('user')}"))
    if activation == "lifespan":
        app.lifespan(web.app_context)

    @app.task(name="sync")
    def use(name: str) -> None:
        events.append(f"{name} finds {flask.g.get('user')}")
        flask.g.user = name

    @app.task(name="async")
    async def use_async(name: str) -> None:
        use(name)

    with closing(app), web.app_context() if activation == "pushed" else nullcontext():
        for task, name in (use, "a"), (use_async, "b"), (use, "c"):
            task.enqueue(name)
        RUNNERS[runner](app)
    of_jobs = [event for event in events if event != "closed None"]
    assert of_jobs == [each for name in "abc" for each in (f"{name} finds None", f"closed {name}")]


@on_sqlite
def test_a_job_has_no_context_without_an_active_application(target):
    with closing(App(target)) as app:
        seen = []
        app.task(name="look")(lambda: seen.append(flask.has_app_context())).enqueue()
        drain(app)
    assert seen == [False]


@on_sqlite
@pytest.mark.parametrize("activation", ["pushed", "lifespan"])
def test_an_inline_job_stays_in_the_transaction_of_its_callers_session(target, activation):
    web, app, seen = flask.Flask("shop"), App(target, inline=True), []
    web.config["SQLALCHEMY_DATABASE_URI"] = f"sqlite:///{target}"
    db = SQLAlchemy(web)
    if activation == "lifespan":
        app.lifespan(web.app_context)

    @app.task(name="look", max_attempts=1)
    def look() -> None:
        seen.append((current_job().set_progress(1), db.session() is callers))

    with closing(app), web.app_context():
        callers = db.session()
        look.using(tx=db.session).enqueue()
        db.session.commit()
        db.engine.dispose()
        assert drain(app) == 0
    assert seen == [(True, activation == "pushed")]
