"""The examples in the README and the quickstart work as shown, and all links in the manual resolve.

Code blocks are checked by their language:

- `console`: commands after `$`, and the output of psql and sqlite3 for the lines after a prompt
- `python`: is saved as shop.py, for the commands that follow it
- `sh`: commands must succeed; those of make and pip are only looked up
"""

from __future__ import annotations

import contextlib
import importlib.util
import io
import os
import re
import shlex
import subprocess
import sys
import threading
import tomllib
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
DOCUMENTS = [*sorted(ROOT.glob("*.md")), *sorted((ROOT / "docs").rglob("*.md"))]
BLOCK = re.compile(r"^```(\S*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)

# The database URL that the pages use, and the prompts that identify each shell.
URL = "postgresql://localhost/app"
PROMPT = re.compile(r"(?:(?P<psql>app[=(-]\*?>)|sqlite>|   \.\.\.>) (?P<text>.*)")


@pytest.fixture(params=[README, QUICKSTART], ids=["readme", "quickstart"])
def page(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def blocks(page: str, kind: str) -> list[str]:
    return [text for found, text in BLOCK.findall(page) if found == kind]


def test_every_block_is_in_a_tested_language(page: str) -> None:
    kinds = [kind for kind, _ in BLOCK.findall(page)]
    others = {"sql"} if page == README else {"console", "bat"}  # `make test-windows` runs bat
    assert set(kinds) == {"python", "sh", *others}
    assert page.count("```") == 2 * len(kinds)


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


@pytest.mark.usefixtures("checkout")
def test_the_console_examples_print_what_is_shown() -> None:
    for block in blocks(QUICKSTART, "console"):
        for session in sessions(block):
            printed = run(session.command, "\n".join(session.typed) + "\n")
            assert lines(printed) == lines("\n".join(session.prints)), session


def save_app(page: str, target: str) -> None:
    Path("app.db").unlink()  # both pages start without a database
    [code] = blocks(page, "python")
    assert f'App("app.db")  # or "{URL}"' in code
    Path("shop.py").write_text(code.replace('"app.db"', repr(target)))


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


@pytest.mark.usefixtures("checkout")
def test_the_readme_example_runs_a_task(engine: str, empty_pg_url: str) -> None:
    expected = ["welcome, account 8"]
    save_app(README, "app.db" if engine == "sqlite" else empty_pg_url)
    install, _make, commands = blocks(README, "sh")
    if engine == "postgres":
        run(install.splitlines()[-1].replace(URL, shlex.quote(empty_pg_url)))
        run("psql -At", *blocks(README, "sql"))
        expected.insert(0, "welcome, account 7")
    assert run_with_log(commands).splitlines() == expected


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


def test_the_installed_extras_exist(page: str) -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = ",".join(re.findall(r"pip install .*\[(.*)\]", page)).split(",")
    assert "tasks" in extras
    assert set(extras) <= set(project["optional-dependencies"])


@pytest.mark.usefixtures("checkout")
def test_the_quickstart_runs_a_task_and_revives_a_failed_job() -> None:
    _install, *commands = blocks(QUICKSTART, "sh")
    save_app(QUICKSTART, "app.db")
    output = run_with_log("".join(commands))
    assert output.startswith("sent to ada@example.com\n")
    assert "ValueError: 'ada' is not an email address" in output
    with alkstore.open("app.db") as store:
        assert store.queue("emails").get_job(2).condition == "ready"


def test_the_readme_links_to_every_page() -> None:
    linked = {ROOT / path for path in re.findall(r"\]\(([^)#]+\.md)", README)}
    contract = set(ROOT.glob("docs/contract/*.md"))  # docs/contract.md links to these
    assert set(DOCUMENTS) - linked - contract == {ROOT / "README.md"}


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_links_and_anchors_resolve(document: Path) -> None:
    text = BLOCK.sub("", document.read_text())
    for link in re.findall(r"\]\((?!https:)([^)]+)\)", text):
        path, _, anchor = link.partition("#")
        target = document.parent / path if path else document
        assert target.exists(), link
        if anchor:
            headings = re.findall(r"^#+ (.*)$", target.read_text(), re.MULTILINE)
            assert anchor in [re.sub(r"[^\w -]", "", h).lower().replace(" ", "-") for h in headings]


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_the_documented_make_targets_and_modules_exist(document: Path) -> None:
    code = "\n".join(re.findall(r"```sh\n.*?```|`[^`\n]+`", document.read_text(), re.DOTALL))
    makefile = (ROOT / "Makefile").read_text().replace("\\\n", "")
    (targets,) = re.findall(r"^\.PHONY: (.*)", makefile, re.MULTILINE)
    for command in re.findall(r"^`?make((?: [a-z-]+)*)", code, re.MULTILINE):
        assert set(command.split()) <= set(targets.split())
    for module in re.findall(r"python -m (tests[\w.]+)", code):
        assert importlib.util.find_spec(module), module


def test_make_without_a_target_lists_the_main_targets() -> None:
    told = run(f"make --no-print-directory -C {ROOT}")
    assert re.findall(r"^make (\w+) ", told, re.MULTILINE) == [
        *("demo", "test", "lint", "build", "install", "clean")
    ]
