"""The fixtures of the browser tests."""

from collections.abc import Iterator
from urllib.parse import urljoin

import pytest
from playwright.sync_api import Browser, Page, expect

import alkstore
from tests.python.helpers.browser import CHROMIUM, browsing, served, served_by_django

_TIMEOUT_MS = 60_000


# Not for the session, because Playwright keeps an event loop running in the main thread.
@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    if CHROMIUM is None:
        pytest.skip("there is no chromium on this machine")
    expect.set_options(timeout=_TIMEOUT_MS)
    with browsing() as browser:
        yield browser


@pytest.fixture
def server() -> str:
    """Parametrize this fixture with "django" to serve the dashboard from a Django site."""
    return "standalone"


@pytest.fixture
def width() -> int:
    """The window's width in pixels, which a test can parametrize."""
    return 1280


@pytest.fixture
def link(server: str, store: alkstore.Store, target: str) -> Iterator[str]:
    """The login link of a dashboard that allows actions."""
    with served_by_django(target) if server == "django" else served(target, "--write") as link:
        yield link


@pytest.fixture
def page(browser: Browser, width: int, link: str) -> Iterator[Page]:
    """A page whose timers run only when the test says so. Errors in its console fail the test.

    It depends on `link` so that it closes before the server stops, which would fail a late request.
    """
    page = browser.new_page(viewport={"width": width, "height": 800})
    page.set_default_timeout(_TIMEOUT_MS)
    errors: list[str] = []
    page.on("console", lambda message: errors.append(message.text))
    page.on("pageerror", lambda error: errors.append(str(error)))
    page.clock.install(time="2030-01-31T11:00Z")
    page.clock.pause_at("2030-01-31T12:00Z")
    yield page
    page.close()
    # The browser also logs an invalid form's status, and each refresh during an outage.
    expected = ("status of 400", "status of 500", "status of 503", "ERR_FAILED")
    assert [text for text in errors if not any(part in text for part in expected)] == []


@pytest.fixture
def root(page: Page, link: str) -> str:
    """Log the page in, and return the overview's URL. Opening it would cache the empty queues."""
    answer = page.request.get(link, max_redirects=0, timeout=_TIMEOUT_MS)
    return urljoin(link, answer.headers.get("location", "./"))
