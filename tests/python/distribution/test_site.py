"""The built manual has no broken links and loads nothing from other hosts."""

import json
import re
from pathlib import Path
from urllib.parse import unquote

import pytest

from alkstore import installer

ROOT = Path(__file__).parents[3]
LINK = re.compile(r'<(a|img|script|link)\b[^>]*? (?:href|src)="?([^"> ]+)')
ANCHOR = re.compile(r'\bid="?([^"> ]+)')


@pytest.fixture(scope="module")
def site(dist: Path) -> Path:
    return dist / "manual"


def test_the_navigation_lists_every_page_of_the_manual() -> None:
    listed = re.findall(r'"(docs/[^"]+\.md)"', (ROOT / "docs/site/zensical.toml").read_text())
    assert sorted(ROOT / page for page in listed) == sorted(ROOT.glob("docs/**/*.md"))


def test_no_link_is_broken(site: Path) -> None:
    anchors = {page: set(ANCHOR.findall(page.read_text())) for page in site.rglob("*.html")}
    for page in anchors.keys() - {site / "404.html"}:  # its links work only on a web server
        for kind, link in LINK.findall(page.read_text()):
            path, _, anchor = unquote(link).partition("#")
            if path.startswith("https://"):
                assert kind == "a", f"{page} fetches {link}"
                continue
            target = (page.parent / path.partition("?")[0]).resolve() if path else page
            target = target / "index.html" if target.is_dir() else target
            assert target.is_file(), f"{page}: {link}"
            assert not anchor or anchor in anchors[target], f"{page}: {link}"


def test_the_installers_can_be_downloaded(site: Path) -> None:
    page = site / "docs/guides/installation.html"
    links = [link for _, link in LINK.findall(page.read_text()) if link.endswith(".sql")]
    downloads = [(page.parent / link).read_bytes() for link in links]
    assert downloads == [installer(engine).encode() for engine in ("postgres", "sqlite")]


@pytest.mark.parametrize(
    ("page", "said"),
    [
        ("sql", "enqueue_batch"),
        ("sql", "alkstore_enqueue"),
        ("python", "claim_one"),
    ],
)
def test_the_site_includes_the_reference_pages(site: Path, page: str, said: str) -> None:
    text = re.sub(r"<[^>]+>", "", (site / "docs/reference" / f"{page}.html").read_text())
    assert said in text


def test_the_search_leaves_out_the_pages_for_implementers(site: Path) -> None:
    items = json.loads((site / "search.json").read_text())["items"]
    pages = {item["location"].partition("#")[0] for item in items}
    assert {"docs/reference/sql.html", "docs/guides/tasks.html"} <= pages
    assert [page for page in pages if page.startswith(("docs/contract", "docs/development"))] == []
