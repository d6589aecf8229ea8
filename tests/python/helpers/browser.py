"""Starts the dashboard and a Chromium browser, and uses them as a person with a mouse does."""

import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from playwright.sync_api import Browser, Locator, Page, sync_playwright

from tests.python.helpers.waiting import until

CHROMIUM = shutil.which("chromium")  # use the system's browser to avoid a download

# Scrolls only the window, and returns the element's center if the whole element can be clicked.
_FIND_UNCOVERED = """element => {
    let box = element.getClientRects()[0];
    const isOutside = box && (box.top < 0 || box.bottom > innerHeight * 0.6);
    if (isOutside && !element.closest("#tray")) scrollBy(0, box.top - 200);
    if (!(box = element.getClientRects()[0])) return null;
    const [x, y] = [box.left + box.width / 2, box.top + box.height / 2];
    const edges = [[box.left + 3, y], [box.right - 3, y], [x, box.top + 3], [x, box.bottom - 3]];
    const isOnTop = (point) => element.contains(document.elementFromPoint(...point));
    return [[x, y], ...edges].every(isOnTop) ? [x, y] : null;
}"""


@contextmanager
def browsing() -> Iterator[Browser]:
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=["--no-sandbox"])
        yield browser
        browser.close()


@contextmanager
def served(target: str, *options: str) -> Iterator[str]:
    """Run `alkstore web` and yield the login link that it prints."""
    with _first_line("-m", "alkstore", "web", "--port", "0", "--url", target, *options) as link:
        yield link


@contextmanager
def served_by_django(target: str) -> Iterator[str]:
    """Run a Django site, and yield a link that logs in and opens the dashboard."""
    with _first_line(str(Path(__file__).with_name("django_site.py")), target) as link:
        yield link


@contextmanager
def _first_line(*arguments: str) -> Iterator[str]:
    command = [sys.executable, "-P", *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            yield process.stdout.readline().strip()
        finally:
            process.terminate()


def position(element: Locator) -> tuple[float, float]:
    """Wait until nothing covers or clips the element, and return its center.

    Playwright's own click would scroll a clipped element into view, which a person cannot do.
    """
    x, y = until(lambda: element.evaluate(_FIND_UNCOVERED))
    return x, y


def click(element: Locator) -> None:
    element.page.mouse.click(*position(element))


def follow(element: Locator) -> None:
    """Click, and wait for the next page."""
    with navigation(element.page):
        click(element)


@contextmanager
def navigation(page: Page) -> Iterator[None]:
    """Wait until the block has led to another document, and its scripts have run."""
    with page.expect_event("load"):
        yield


def refresh(page: Page) -> None:
    """Refresh a live page now, as its timer would."""
    page.evaluate("refresh()")
