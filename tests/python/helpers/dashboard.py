"""Requests pages of the dashboard, reads their contents and submits their forms."""

import secrets
from urllib.parse import parse_qs, urlsplit

from alkstore import web
from alkstore.web.selection import job_reference
from tests.python.helpers.html import SAME_ORIGIN_HEADERS, Page, client


def dashboard(target, **options):
    """Return a client of a new application, which allows actions and has an empty cache."""
    return client(web.app(target, **{"behind_login": True, "write": True} | options))


def get(app, url):
    answer = app.get(f"/{url.removeprefix('./')}")
    assert answer.status_code == 200, answer.text
    return Page(answer.text)


def post(app, url, **fields):
    """Submit a form. It gets a new token unless `fields` has one."""
    form = {"once": secrets.token_hex(16)} | fields
    return app.post(f"/{url}", data=form, headers=SAME_ORIGIN_HEADERS)


def ids(page):
    return sorted(int(row[0]) for row in page.rows[1:])


def reference(queue, job_id):
    return job_reference({"queue": queue, "job_id": job_id})


def confirmations(page, action=None):
    """Return a page's links to the confirmations of an action, or of all actions."""
    links = (link for link in page.links if link.startswith("confirm?"))
    return [link for link in links if action in (None, *parse_qs(urlsplit(link).query)["action"])]


def submit(app, page, prefix="", **fields):
    """Submit the page's only form whose URL has this prefix, and return the response."""
    [url] = (url for url in page.form_fields if url.startswith(prefix))
    return post(app, url, **page.form_fields[url] | fields)


def confirm(app, page, prefix="", **fields):
    """Like `submit`, but return the page that reports the result."""
    answer = submit(app, page, prefix, **fields)
    assert answer.status_code == 303, answer.text
    return get(app, answer.headers["location"])


def act(app, url, action, **fields):
    """Press a page's only button for an action, confirm it if asked, and return the next page."""
    page = get(app, url)
    if links := confirmations(page, action):
        [link] = links
        return confirm(app, get(app, link), **fields)
    [form] = (form for form in page.form_fields if form.partition("?")[0] == action)
    return confirm(app, page, form, **fields)


def seen(target: str, path: str, **options: bool) -> Page:
    """Fetch a page from a new application, which is read-only by default."""
    return get(dashboard(target, **{"write": False} | options), path.removeprefix("/"))
