"""Fetches and parses dashboard pages, for tests that need no browser."""

from __future__ import annotations

from html.parser import HTMLParser

from starlette.testclient import TestClient
from starlette.types import ASGIApp

SAME_ORIGIN_HEADERS = {"sec-fetch-site": "same-origin"}  # browsers send this with same-origin forms


def client(app: ASGIApp, root: str = "http://testserver") -> TestClient:
    return TestClient(app, root, follow_redirects=False)


class Page(HTMLParser):
    """A parsed page: its text, table rows, link targets, form actions and fields."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.rows: list[list[str]] = []
        self.texts: list[str] = []
        self.links: list[str] = []
        self.forms: list[str] = []
        self.fields: dict[str, list[str]] = {}  # the values of the inputs, by name
        self.next: str | None = None  # the link to the next page
        self.said = ""  # the status message shown after an action
        self._in_cell = self._in_status = False
        self.feed(html)

    @property
    def text(self) -> str:
        return _plain(" ".join(self.texts))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = dict(attrs)
        if tag == "tr":
            self.rows.append([])
        self._in_cell = tag in ("td", "th") or (self._in_cell and tag not in ("tr", "tbody"))
        if tag in ("td", "th"):
            self.rows[-1].append("")
        self._in_status = attributes.get("role") == "status"
        if tag == "a":
            self.links.append(attributes["href"] or "")
        if attributes.get("rel") == "next":
            self.next = attributes["href"]
        if tag == "input":
            self.fields.setdefault(attributes["name"] or "", []).append(attributes["value"] or "")
        if tag == "form":
            self.forms.append(attributes["action"] or "")

    def handle_endtag(self, tag: str) -> None:
        self._in_status = False
        self._in_cell = self._in_cell and tag not in ("td", "th", "table")

    def handle_data(self, data: str) -> None:
        self.texts.append(data)
        if self._in_status:
            self.said = data
        if self._in_cell:
            self.rows[-1][-1] = _plain(f"{self.rows[-1][-1]} {data}")


def _plain(text: str) -> str:
    return " ".join(text.split()).replace(" ,", ",")
