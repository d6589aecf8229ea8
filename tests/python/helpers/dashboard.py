"""Requests pages of the dashboard and reads their contents."""

from __future__ import annotations

from alkstore import web
from tests.python.helpers.html import SAME_ORIGIN_HEADERS, Page, client


def get(app, url):
    answer = app.get(f"/{url}")
    assert answer.status_code == 200, answer.text
    return Page(answer.text)


def post(app, url, **fields):
    return app.post(f"/{url}", data=fields, headers=SAME_ORIGIN_HEADERS)


def ids(page):
    return sorted(int(row[0]) for row in page.rows[1:])


def confirm(app, page):
    """Submit a confirmation page, and return the URL to which it redirects."""
    answer = post(app, *page.forms, **page.fields)
    assert answer.status_code == 303, answer.text
    return answer.headers["location"]


def seen(target: str, path: str, **options: bool) -> Page:
    """Fetch a page from a new application, which has an empty cache."""
    answer = client(web.app(target, behind_login=True, **options)).get(path)
    assert answer.status_code == 200
    return Page(answer.text)
