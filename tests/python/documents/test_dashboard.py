"""The examples of docs/operations/dashboard.md mount the dashboard in other applications."""

import subprocess
import sys
from base64 import b64encode
from collections.abc import Callable
from pathlib import Path
from typing import Any

import httpx2
import pytest
from fastapi import FastAPI, Request, Response

import alkstore
import alkstore.web
from tests.python.helpers.html import SAME_ORIGIN_HEADERS, Page, client
from tests.python.helpers.manual import BLOCK, ROOT, URL

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/operations/dashboard.md").read_text(encoding="utf-8")
FASTAPI, FLASK, DJANGO = (text for kind, text in BLOCK.findall(PAGE) if kind == "python")
PASSWORD = "pässword"
both_frameworks = pytest.mark.parametrize("example", [FASTAPI, FLASK], ids=["fastapi", "flask"])

# Django can be set up only once per process, and other tests do that, so this runs in a subprocess.
SETTINGS = """
import sys

import django
from django.conf import settings

settings.configure(
    SECRET_KEY="secret",
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["testserver"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": sys.argv[1]}},
    INSTALLED_APPS=["alkstore.django", *(f"django.contrib.{name}" for name in (
        "admin", "auth", "contenttypes", "sessions", "messages"))],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ],
)
django.setup()
"""
VISIT = """
from django.contrib import admin
from django.contrib.auth.models import User
from django.core.management import call_command
from django.test import Client

urlpatterns.append(path("admin/", admin.site.urls))
call_command("migrate", verbosity=0)
browser = Client(enforce_csrf_checks=True)
print(browser.get("/jobs/").headers["location"])
browser.force_login(User.objects.create_superuser("ada"))
for answer in (
    browser.get("/jobs/queue?queue=q"),
    browser.get("/jobs/static/style.css"),
    browser.get("/jobs/%E2%82%AC"),
    browser.get("/jobs/dead/", headers={"host": "testserver"}),
    browser.post("/jobs/pause?queue=q"),
    browser.post("/jobs/pause?queue=q", headers={"sec-fetch-site": "same-origin"}),
):
    print(answer.status_code, answer.headers["content-type"], answer.headers.get("location"))
"""


Mount = Callable[..., dict[str, Any]]


@pytest.fixture
def mount(sqlite_path: Path, monkeypatch: pytest.MonkeyPatch) -> Mount:
    """Return a function that runs an example, and returns its names and a `browser`."""
    alkstore.install(sqlite_path)

    def run(example: str, password: str = PASSWORD) -> dict[str, Any]:
        monkeypatch.setenv("DASHBOARD_PASSWORD", password)
        names: dict[str, Any] = {"__name__": __name__}
        exec(example.replace(URL, str(sqlite_path)), names)  # noqa: S102
        if "flask" in example:
            transport = httpx2.WSGITransport(names["site"])
            names["browser"] = httpx2.Client(transport=transport, base_url="http://testserver")
        else:
            names["browser"] = client(names["site"])
        names["browser"].headers.update(SAME_ORIGIN_HEADERS)
        return names

    return run


def login(user_and_password: str) -> dict[str, str]:
    return {"Authorization": f"Basic {b64encode(user_and_password.encode()).decode()}"}


def was_paused(path: Path) -> bool:
    with alkstore.open(path) as store:
        return store.queue("q").resume()


@both_frameworks
def test_a_mounted_dashboard_refuses_every_route_without_the_login(
    mount: Mount, example: str, sqlite_path: Path
) -> None:
    browser = mount(example)["browser"]
    routes = [
        route.path for route in alkstore.web.app(sqlite_path, behind_login=True, write=True).routes
    ]
    for path in (*routes, "/static/style.css", "/metrics", "//jobs", "/dead/"):
        for method in "GET", "HEAD", "POST":
            answer = browser.request(method, f"/jobs{path}?queue=q")
            assert answer.status_code == 401, (method, path)
            assert answer.headers["www-authenticate"].startswith("Basic ")
    wrong = [login(each) for each in ("admin:wrong", "admin:", f"ada:{PASSWORD}")]
    for headers in (*wrong, {"Authorization": "Basic"}, {"Authorization": "Basic ä".encode()}):
        assert browser.post("/jobs/pause?queue=q", headers=headers).status_code == 401
    assert not was_paused(sqlite_path)


@both_frameworks
def test_a_mounted_dashboard_works_with_the_login(
    mount: Mount, example: str, sqlite_path: Path
) -> None:
    names = mount(example)
    names["site"].get("/orders")(lambda: "open")
    browser = names["browser"]
    assert browser.get("/orders").status_code == 200  # the rest of the site needs no password
    browser.headers.update(login(f"admin:{PASSWORD}"))
    assert Page(browser.get("/jobs", follow_redirects=True).text).links[:3] == [
        "./",
        "tasks",
        "jobs",
    ]
    assert browser.get("/jobs/static/style.css").status_code == 200
    cross_site = browser.post("/jobs/pause?queue=q", headers={"sec-fetch-site": "cross-site"})
    assert (cross_site.status_code, was_paused(sqlite_path)) == (403, False)
    answer = browser.post("/jobs/pause?queue=q")
    assert answer.headers["location"] == "./?did=pause&took=1&subject=q"
    assert was_paused(sqlite_path)
    form = {"concurrency": "2", "rate": "", "per_s": ""}
    assert browser.post("/jobs/limit?queue=q", data=form).status_code == 303


@both_frameworks
def test_an_empty_password_is_refused(mount: Mount, example: str) -> None:
    with pytest.raises(alkstore.InvalidOption, match="password must be a non-empty string"):
        mount(example, password="")


def test_the_login_can_come_from_the_middleware_of_the_site(sqlite_path: Path) -> None:
    alkstore.install(sqlite_path)
    site = FastAPI()
    site.mount("/jobs", alkstore.web.app(sqlite_path, behind_login=True))

    @site.middleware("http")
    async def require_login(request: Request, call_next: Any) -> Any:
        return await call_next(request) if "user" in request.headers else Response(None, 403)

    answers = (client(site).get("/jobs/", headers=headers) for headers in ({}, {"user": "ada"}))
    assert [answer.status_code for answer in answers] == [403, 200]


def test_the_dashboard_mounts_in_django_behind_the_admin_login(sqlite_path: Path) -> None:
    with alkstore.open(sqlite_path) as store:
        script = [sys.executable, "-c", SETTINGS + DJANGO + VISIT, sqlite_path]
        run = subprocess.run(script, capture_output=True, text=True)
        assert run.stderr == ""
        assert run.stdout.splitlines() == [
            "/admin/login/?next=/jobs/",
            "200 text/html; charset=utf-8 None",
            "200 text/css; charset=utf-8 None",
            "404 text/html; charset=utf-8 None",
            "307 text/html; charset=utf-8 ../dead",
            "403 text/plain; charset=utf-8 None",
            "303 text/html; charset=utf-8 ./?did=pause&took=1&subject=q",
        ]
        assert store.queue("q").resume()
