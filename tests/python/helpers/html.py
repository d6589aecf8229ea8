"""Fetches and parses dashboard pages, for tests that need no browser."""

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
        self.form_fields: dict[str, dict[str, list[str]]] = {}  # the same by form action
        self.next: str | None = None  # the link to the next page
        self._status: list[str] = []
        self._in_cell = self._in_status = False
        self.feed(html)

    @property
    def text(self) -> str:
        return _plain(" ".join(self.texts))

    @property
    def said(self) -> str:
        """The status message shown after an action."""
        return _plain("".join(self._status))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = dict(attrs)
        if tag == "tr":
            self.rows.append([])
        self._in_cell = tag in ("td", "th") or (self._in_cell and tag not in ("tr", "tbody"))
        if tag in ("td", "th"):
            self.rows[-1].append("")
        self._in_status = self._in_status or attributes.get("role") == "status"
        if tag == "a":
            self.links.append(attributes["href"] or "")
        if attributes.get("rel") == "next":
            self.next = attributes["href"]
        if tag == "input":
            name, value = attributes["name"] or "", attributes["value"] or ""
            self.fields.setdefault(name, []).append(value)
            if "form" not in attributes:
                self.form_fields[self.forms[-1]].setdefault(name, []).append(value)
        if tag == "form":
            self.forms.append(attributes["action"] or "")
            self.form_fields[self.forms[-1]] = {}

    def handle_endtag(self, tag: str) -> None:
        self._in_status = self._in_status and tag != "p"
        self._in_cell = self._in_cell and tag not in ("td", "th", "table")

    def handle_data(self, data: str) -> None:
        self.texts.append(data)
        if self._in_status:
            self._status.append(data)
        if self._in_cell:
            self.rows[-1][-1] = _plain(f"{self.rows[-1][-1]} {data}")


def _plain(text: str) -> str:
    return " ".join(text.split()).replace(" ,", ",")
