"""The examples of docs/operations/dashboard.md mount the dashboard in other applications."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from flask import Flask
from starlette.applications import Starlette

import alkstore
from tests.python.helpers.html import SAME_ORIGIN_HEADERS, Page, client
from tests.python.helpers.manual import BLOCK, ROOT, URL

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/operations/dashboard.md").read_text(encoding="utf-8")
STARLETTE, DJANGO, FLASK = (text for kind, text in BLOCK.findall(PAGE) if kind == "python")

# Django can be set up only once per process, and other tests do that, so this runs in a subprocess.
SETTINGS = """
import sys

import django
from django.conf import settings
from django.urls import include, path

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


def test_the_dashboard_mounts_in_starlette(sqlite_path: Path) -> None:
    alkstore.install(sqlite_path)
    site = Starlette()
    exec(STARLETTE.replace(URL, str(sqlite_path)), {"site": site})  # noqa: S102
    browser = client(site)
    assert browser.get("/jobs").headers["location"] == "http://testserver/jobs/"
    assert Page(browser.get("/jobs/").text).links[:3] == ["./", "tasks", "jobs"]
    assert browser.get("/jobs/static/style.css").status_code == 200
    answer = browser.post("/jobs/pause?queue=q", headers=SAME_ORIGIN_HEADERS)
    assert answer.headers["location"] == "queue?queue=q&did=pause&took=1"


def test_the_dashboard_mounts_in_flask(sqlite_path: Path) -> None:
    alkstore.install(sqlite_path)
    site = Flask(__name__)
    exec(FLASK.replace(URL, str(sqlite_path)), {"site": site})  # noqa: S102
    for path in ("/", "/dead", "/static/style.css"):
        assert site.test_client().get(f"/jobs{path}", buffered=True).status_code == 200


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
            "303 text/html; charset=utf-8 queue?queue=q&did=pause&took=1",
        ]
        assert store.queue("q").resume()
