"""Finds the manual's examples and runs them as printed."""

import contextlib
import io
import os
import re
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

import alkstore
from tests.python.helpers.waiting import until

ROOT = Path(__file__).parents[3]
README = (ROOT / "README.md").read_text()
QUICKSTART = (ROOT / "docs/quickstart.md").read_text()
BLOCK = re.compile(r"^```(\S*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)

# The database URL that the pages use, and the prompts that identify each shell.
URL = "postgresql://localhost/app"
PROMPT = re.compile(r"(?:(?P<psql>app[=(-]\*?>)|sqlite>|   \.\.\.>) (?P<text>.*)")


def blocks(page: str, kind: str) -> list[str]:
    return [text for found, text in BLOCK.findall(page) if found == kind]


def anchors(page: Path) -> list[str]:
    headings = re.findall(r"^#+ (.*)$", page.read_text(), re.MULTILINE)
    return [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings]


@pytest.fixture
def checkout(tmp_path: Path, empty_pg_url: str, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A directory like a checkout's root, with psql and the alkstore command ready to use."""
    (tmp_path / "sql").symlink_to(ROOT / "sql")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))  # no .psqlrc, no .sqliterc
    for name, value in conninfo_to_dict(empty_pg_url).items():
        monkeypatch.setenv({"dbname": "PGDATABASE"}.get(name, f"PG{name.upper()}"), str(value))
    monkeypatch.setenv("PGOPTIONS", "-c client_min_messages=warning")
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    with psycopg.connect(empty_pg_url) as connection:
        connection.execute(ACCOUNT)
    run("sqlite3 app.db", ACCOUNT)
    return tmp_path


ACCOUNT = "CREATE TABLE account (id integer PRIMARY KEY, name text);"


def run(command: str, script: str = "") -> str:
    done = subprocess.run(
        ["bash", "-c", command], input=script, text=True, capture_output=True, timeout=300
    )
    assert (done.returncode, done.stderr) == (0, ""), f"{command}: {done.stderr}{done.stdout}"
    return done.stdout


@dataclass
class Session:
    """A command, the lines typed into it, and the lines that the page says it prints."""

    command: str
    typed: list[str] = field(default_factory=list)
    prints: list[str] = field(default_factory=list)


def sessions(block: str) -> Iterator[Session]:
    session: Session | None = None
    for line in block.splitlines():
        if line.startswith("$ "):
            if session:
                yield session
            session = Session(line[2:])
        elif match := PROMPT.fullmatch(line):
            session = session or Session("psql" if match["psql"] else "sqlite3 app.db")
            session.typed.append(match["text"])
        else:
            assert session, f"output of nothing: {line}"
            session.prints.append(line)
    assert session
    yield session


def lines(text: str) -> list[str]:
    """Split text into lines, without the trailing spaces and blank lines that an editor strips."""
    return [line.rstrip() for line in text.splitlines() if line.strip()]


def run_with_log(commands: str, directory: Path | None = None) -> str:
    """Run commands that may log to standard error, and return their standard output."""
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    return subprocess.check_output(
        ["bash", "-ec", commands],
        cwd=directory,
        env=os.environ | {"PATH": path},
        text=True,
        timeout=300,
    )


def on_target(code: str, target: str) -> str:
    """Replace the database's path or SQLAlchemy URL, which is all that a reader has to change."""
    is_postgres = target.startswith("postgresql:")
    url = target.replace(":", "+psycopg:", 1) if is_postgres else f"sqlite:///{target}"
    async_url = url.replace("sqlite:", "sqlite+aiosqlite:", 1)  # psycopg is an async driver too
    urls = {"app.db": target, "sqlite:///app.db": url, "sqlite+aiosqlite:///app.db": async_url}
    for printed, actual in urls.items():
        code = code.replace(f'"{printed}"', repr(actual))
    return code


def run_python(block: str, target: str = "app.db", names: dict[str, Any] | None = None) -> None:
    """Run a block on `target`, with `names` as its globals. It must print what its comments say."""
    expected = re.findall(r"print\(.*\)  # (.*)", block)
    assert len(expected) == block.count("print(")
    code = on_target(block, target)
    output = io.StringIO()
    with contextlib.redirect_stdout(output):
        exec(compile(code, "a block", "exec"), {} if names is None else names)  # noqa: S102
    assert output.getvalue().splitlines() == expected


def stop_when(target: str, done: Callable[[alkstore.Store], bool]) -> alkstore.StopToken:
    """Return a stop token that is set when `done` is true, instead of by a signal."""
    stop = alkstore.StopToken()

    def watch() -> None:
        try:
            with alkstore.open(target) as store:
                until(lambda: done(store))
        finally:
            stop.set()

    threading.Thread(target=watch).start()
    return stop
