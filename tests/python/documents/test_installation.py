"""The commands in the two pages on installing work. Their SQL is run by test_postgres.py."""

import re
import shlex
import sqlite3
import tomllib
from contextlib import closing
from pathlib import Path

import pytest
from packaging.requirements import Requirement

import alkstore
from alkstore._engines.installers import SCHEMA_VERSION
from tests.harness import releases
from tests.python.helpers import commands
from tests.python.helpers.manual import BLOCK, QUICKSTART, ROOT, URL, blocks, run
from tests.python.helpers.manual import checkout as checkout

pytestmark = pytest.mark.slow

PAGE = "".join(
    (ROOT / "docs" / name).read_text()
    for name in ("guides/installation.md", "operations/postgres-installation.md")
)
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
# The PGOPTIONS example needs an administrator role: see postgres/test_without_superuser.py.
VENV, PIP, INSTALL, PLAIN_SQL, PIPE, _PGOPTIONS, OTHER_SCHEMA = blocks(PAGE, "sh")


def test_every_block_is_in_a_tested_language() -> None:
    # The page says that CI does not test its recipe for pg_tle.
    assert {kind for kind, text in BLOCK.findall(PAGE) if "pgtle." not in text} == {"sh", "sql"}


def test_the_table_lists_every_extra() -> None:
    cells = re.findall(r"^\| (`.*?) \|", PAGE, re.MULTILINE)
    assert set(re.findall(r"`(.*?)`", " ".join(cells))) == set(PROJECT["optional-dependencies"])


@pytest.mark.usefixtures("checkout")
def test_pip_runs_in_a_new_virtual_environment() -> None:
    assert blocks(QUICKSTART, "sh")[0].startswith(VENV.strip())
    assert run(f"{VENV}command -v pip") == f"{Path.cwd()}/.venv/bin/pip\n"


@pytest.mark.parametrize("line", PIP.splitlines())
def test_pip_requirements_are_valid(line: str) -> None:
    pip, install, argument = shlex.split(line, comments=True)
    requirement = Requirement(argument.removeprefix("/path/to/"))
    assert (pip, install, requirement.name) == ("pip", "install", PROJECT["name"])
    assert requirement.extras <= set(PROJECT["optional-dependencies"])


@pytest.mark.usefixtures("checkout")
def test_the_install_command_installs_into_each_schema(
    empty_pg_url: str, capsys: pytest.CaptureFixture[str]
) -> None:
    for line in (INSTALL + OTHER_SCHEMA).replace(URL, empty_pg_url).splitlines():
        status, output, _ = commands.run(capsys, *shlex.split(line)[1:])
        assert (status, output.split()[0]) == (0, "installed")
    for schema in ("alkstore", "jobs"):
        with alkstore.open(empty_pg_url, schema=schema) as store:
            assert store.queue("emails").enqueue({}) == 1


@pytest.mark.usefixtures("checkout")
def test_the_plain_sql_installers_work_on_both_engines() -> None:
    run(f"set -e\n{PLAIN_SQL}")
    assert run("psql -At", "SELECT alkstore.version()") == f"{SCHEMA_VERSION}\n"
    assert run("sqlite3 app.db", "SELECT version FROM alkstore_version") == f"{SCHEMA_VERSION}\n"


@pytest.mark.usefixtures("checkout")
def test_the_piped_installer_and_the_uninstaller_work() -> None:
    run(PIPE)
    assert run("psql -At", "SELECT alkstore.version()") == f"{SCHEMA_VERSION}\n"
    run("psql -At", "SELECT alkstore.enqueue('emails', '{}')")
    [script] = re.findall(r"`(sql/\S+/uninstall.sql)`", PAGE)
    [setting] = re.findall(r"^SET alkstore.uninstall.*", PAGE, re.MULTILINE)
    run("psql", f"{setting}\n\\i {script}")
    assert run("psql -At", "SELECT to_regnamespace('alkstore') IS NULL") == "t\n"


@pytest.mark.usefixtures("checkout")
def test_the_committed_installers_match_the_sql_command_and_run_in_the_shells() -> None:
    run(f"cp {shlex.quote(str(ROOT))}/docs/install/*.sql .")
    for engine in ("postgres", "sqlite"):
        run(f"alkstore sql {engine} | cmp - alkstore-{engine}.sql || echo 'run make generate' >&2")
    shells = re.findall(r"`((\w+(?: app.db)?) (?:-f|<) alkstore-\w+.sql)`", PAGE)
    checks = re.findall(r"Check the result with `(.*?)`", PAGE)
    assert len(shells) == 2
    for (command, shell), check in zip(shells, checks, strict=True):
        run(command)
        assert SCHEMA_VERSION in run(shell, check)


@pytest.mark.parametrize("in_transaction", [False, True])
@pytest.mark.parametrize("upgrade", [False, True])
@pytest.mark.sampled
def test_a_sqlite_editor_runs_the_committed_installer(upgrade: bool, in_transaction: bool) -> None:
    script = (ROOT / "docs/install/alkstore-sqlite.sql").read_text(encoding="utf-8")
    if in_transaction:
        deleted = re.findall(r"`([A-Z ]+;)`", PAGE)
        kept = [line for line in script.split("\n") if line not in deleted]
        script = "\n".join(["BEGIN;", *kept, "COMMIT;"])
    with closing(sqlite3.connect(":memory:")) as editor:
        editor.executescript(releases.installer("0.19.0", "sqlite") if upgrade else script)
        editor.execute("INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '7')")
        editor.executescript(script)
        found = editor.execute("SELECT version, payload FROM alkstore_version, alkstore_jobs")
        assert found.fetchall() == [(SCHEMA_VERSION, "7")]
