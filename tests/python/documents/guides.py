"""Helpers that run the examples of the how-to guides."""

import re
import shlex
import shutil
import sqlite3
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from threading import Barrier
from types import ModuleType
from typing import Any
from urllib.parse import unquote, urlsplit

import psycopg
from psycopg import sql
from sqlalchemy import Engine

import alkstore
from alkstore.tasks import App
from tests.python.helpers.manual import (
    BLOCK,
    blocks,
    lines,
    run,
    run_python,
)
from tests.python.helpers.roles import KINDS, Roles
from tests.python.helpers.workers import execute

DOCS = Path(__file__).parents[3] / "docs"
ROLES = DOCS / "operations/roles.md"
AT_ONCE = 8


def read(name: str, *kinds: str) -> str:
    """Return a page, after checking that it has only the kinds of code block that its tests run.

    The grants that operations/roles.md lists for the page are appended, for `granted`.
    """
    text = (DOCS / f"{name}.md").read_text()
    found = [kind for kind, _ in BLOCK.findall(text)]
    assert set(found) == set(kinds)
    assert text.count("```") == 2 * len(found)
    return text + grants_for(f"../{name}.md")


def section(name: str, heading: str) -> str:
    """Return the text of a page from a heading to the next one."""
    return (DOCS / f"{name}.md").read_text().split(f"# {heading}\n")[1].partition("\n##")[0]


def grants_for(link: str) -> str:
    """Return the grants in those table rows of operations/roles.md that contain a link."""
    rows = re.findall(rf"^\|.*\({re.escape(link)}.*", ROLES.read_text(), re.MULTILINE)
    return " ".join(re.findall(r"`grant_\w+`", "".join(rows)))


@contextmanager
def granted(text: str, target: str) -> Iterator[str]:
    """Yield a target for a role that can create tables and has the grants that `text` names."""
    kinds = set(re.findall(rf"grant_({'|'.join(KINDS)})", text))
    assert kinds, "the text does not say which grants its examples need"
    if not target.startswith("postgresql:"):
        yield target
        return
    with closing(Roles(target)) as roles:
        url = roles.create(*sorted(kinds))
        name = unquote(urlsplit(url).username or "")
        grant = sql.SQL("GRANT CREATE ON SCHEMA public TO {}")
        roles.owner.execute(grant.format(sql.Identifier(name)))
        yield url


@contextmanager
def loaded(text: str, target: str) -> Iterator[ModuleType]:
    """Run the Python blocks of `text` as the module `shop`, with the grants that `text` names."""
    page = ModuleType("shop")
    with granted(text, target) as url:
        try:
            for block in blocks(text, "python"):
                run_python(block, url, vars(page))
            yield page
        finally:
            for value in list(vars(page).values()):
                if isinstance(value, App | alkstore.Store):
                    value.close()
                elif isinstance(value, Engine):
                    value.dispose()


def django_project(text: str, folder: Path) -> None:
    """Copy examples/django, and add each block to the file that it names, or to session.py."""
    ignored = shutil.ignore_patterns("tasks.py", "tests.py", "*.db*", "__pycache__")
    shutil.copytree(DOCS.parent / "examples/django", folder, ignore=ignored, dirs_exist_ok=True)
    (folder / "shop/urls.py").write_text("urlpatterns = []")
    for block in blocks(text, "python"):
        named = re.match(r"# (\S+\.py)\n", block)
        with (folder / (named[1] if named else "session.py")).open("a") as file:
            file.write(block)


def at_once(function: Callable[..., Any], calls: Iterable[tuple[Any, ...]]) -> list[Any]:
    """Make the calls in threads, starting AT_ONCE of them together, and return the results."""
    barrier = Barrier(AT_ONCE)

    def call(arguments: tuple[Any, ...]) -> Any:
        barrier.wait(60)
        return function(*arguments)

    with ThreadPoolExecutor(AT_ONCE) as pool:
        return list(pool.map(call, calls))


def payloads(page: ModuleType, queue: str) -> list[Any]:
    """Claim all ready jobs and return their payloads."""
    return [job.payload for job in page.store.queue(queue).claim_batch("a test", 100)]


def for_engine(engine: str, block: str) -> str:
    """Return the part of a block that follows the comment `-- PostgreSQL` or `-- SQLite`."""
    _, postgres, sqlite = re.split(r"^-- (?:PostgreSQL|SQLite).*\n", block, flags=re.MULTILINE)
    return sqlite if engine == "sqlite" else postgres


def run_sql(text: str, target: str, script: str) -> list[str]:
    """Run a script in psql or sqlite3 with the grants that `text` names, and return its rows."""
    shell = "psql -XAtq" if target.startswith("postgresql:") else "sqlite3 -init /dev/null"
    with granted(text, target) as url:
        return lines(run(f"{shell} {shlex.quote(url)}", script))


def create_table(text: str, store: alkstore.Store, engine: str) -> None:
    """Create the table that `text` introduces with "the table `name (columns)`"."""
    [(name, columns)] = re.findall(r"the table\s`(\w+) (\(.*?\))`", text)
    execute(store, f"CREATE TABLE {name} {columns}")
    if engine == "postgres":
        execute(store, f"GRANT SELECT, INSERT ON {name} TO PUBLIC")


def run_sql_blocks(text: str, engine: str, target: str) -> list[list[Any]]:
    """Run one engine's SQL blocks with the grants that `text` names, and return each one's rows."""
    assert all(
        block.startswith(("-- PostgreSQL\n", "-- SQLite\n")) for block in blocks(text, "sql")
    )
    label = "-- SQLite" if engine == "sqlite" else "-- PostgreSQL"
    with granted(text, target) as url:
        connection: Any = (
            sqlite3.connect(url, isolation_level=None)
            if engine == "sqlite"
            else psycopg.connect(url, autocommit=True)
        )
        with closing(connection):
            return [
                [row for sql in block.strip().split(";\n") for row in connection.execute(sql)]
                for block in blocks(text, "sql")
                if block.startswith(label)
            ]
