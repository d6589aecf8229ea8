"""The examples in the README and the quickstart work as shown, and all links in the manual resolve.

Code blocks are checked by their language:

- `python`: the last block is saved as shop.py, for the commands that follow it
- `sh`: commands must succeed; those of make and pip are only looked up
"""

import ast
import importlib.util
import re
import shlex
import tomllib
from collections.abc import Iterable
from pathlib import Path

import pytest

import alkstore
from tests.python.helpers.manual import (
    BLOCK,
    QUICKSTART,
    README,
    ROOT,
    URL,
    anchors,
    blocks,
    lines,
    on_target,
    run,
    run_with_log,
)
from tests.python.helpers.manual import checkout as checkout
from tools.lint.layers import BINDING

pytestmark = pytest.mark.slow

DOCUMENTS = [*sorted(ROOT.glob("*.md")), *sorted((ROOT / "docs").rglob("*.md"))]


@pytest.fixture(params=[README, QUICKSTART], ids=["readme", "quickstart"])
def page(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def test_every_block_is_in_a_tested_language(page: str) -> None:
    kinds = [kind for kind, _ in BLOCK.findall(page)]
    others = {"sql"} if page == README else {"bat"}  # `make test-windows` runs bat
    assert set(kinds) == {"python", "sh", *others}
    assert page.count("```") == 2 * len(kinds)


def save_app(page: str, target: str) -> None:
    Path("app.db").unlink()  # both pages start without a database
    code = blocks(page, "python")[-1]
    assert f')  # or "{URL}"' in code
    Path("shop.py").write_text(code.replace('"app.db"', repr(target)))


@pytest.mark.usefixtures("checkout")
def test_the_readme_example_runs_a_task(
    engine: str, empty_pg_url: str, capfd: pytest.CaptureFixture[str]
) -> None:
    save_app(README, "app.db" if engine == "sqlite" else empty_pg_url)
    commands, _make, setup = blocks(README, "sh")
    loop, task = blocks(README, "sql")
    if engine == "postgres":
        [install] = re.findall("^alkstore install .*", setup, re.MULTILINE)
        run(install.replace(URL, shlex.quote(empty_pg_url)))
        assert lines(run("psql -At -F ' | '", loop)) == re.findall("-- (.*)", loop)
    assert run_with_log(commands) == "welcome, account 8\n"

    sqlite, postgres = task.split("-- PostgreSQL\n")
    if engine == "sqlite":
        run("sqlite3 app.db", sqlite)
    else:
        run("psql", postgres)
    output = run("alkstore worker shop:app --burst 2>&1")
    assert "welcome, account 7" in output
    assert "lacks the options" not in output


def test_the_bindings_first_example_acks_its_job(target, store, capsys):
    reference = (ROOT / "docs/reference/python.md").read_text()
    exec(on_target(blocks(reference, "python")[0], target), {})  # noqa: S102
    assert capsys.readouterr().out == "{'to': 7}\n"
    assert store.queue("emails").next_due() is None


def lines_of_code(files: Iterable[Path]) -> int:
    """Count the lines that are not blank, comments or docstrings."""
    total = 0
    for file in files:
        source = file.read_text(encoding="utf-8")
        rows = source.splitlines()
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
                for number in range(node.lineno - 1, node.end_lineno or node.lineno):
                    rows[number] = ""
        total += sum(row.strip()[:1] not in ("", "#") for row in rows)
    return total


def test_the_map_of_the_package_gives_the_size_of_the_binding() -> None:
    package = ROOT / "python/alkstore"
    files = set(package.rglob("*.py"))
    binding = {f for f in files if f.relative_to(package).with_suffix("").parts[0] in BINDING}
    top = {file for file in binding if file.parent == package}
    page = (ROOT / "python/README.md").read_text()
    stated = re.findall(r"([\d,]+) (?:lines of|more for) ", page)
    sizes = [lines_of_code(part) for part in (top, binding - top, files - binding)]
    assert [int(size.replace(",", "")) for size in stated] == pytest.approx(sizes, rel=0.1)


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


def test_the_index_links_to_every_page() -> None:
    index = ROOT / "docs/README.md"
    paths = re.findall(r"\]\(([^)#]+\.md)", index.read_text())
    linked = {(index.parent / path).resolve() for path in paths}
    contract = set(ROOT.glob("docs/contract/*.md"))  # docs/contract.md links to these
    assert set(DOCUMENTS) - linked - contract == {index}


@pytest.mark.parametrize(
    "document", [*DOCUMENTS, *sorted(ROOT.glob("[!.]*/README.md"))], ids=lambda path: path.name
)
def test_links_and_anchors_resolve(document: Path) -> None:
    text = BLOCK.sub("", document.read_text())
    for link in re.findall(r"\]\((?!https:)([^)]+)\)", text):
        path, _, anchor = link.partition("#")
        target = document.parent / path if path else document
        assert target.exists(), link
        if anchor:
            assert anchor in anchors(target), link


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
        *("demo", "test", "lint", "build", "dist", "install", "clean")
    ]
