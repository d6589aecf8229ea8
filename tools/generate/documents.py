"""Writes the contract's tables, the reference pages and docs/install."""

import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager

import psycopg

from alkstore._engines.installers import ENGINES, compose
from alkstore._ops.installation.artifacts import migration_script
from docs.site import python_reference, sql_reference
from tests.harness import pgtap
from tests.harness.contract import clauses
from tests.harness.server import server_url
from tools.generate.catalog import ITEMS, LAYERS, in_layer
from tools.generate.text import ROOT, SQL, Outputs, markdown_table, read, with_regions

_MOST_ARGUMENTS_SHOWN = 8


def installers() -> Outputs:
    for engine in ENGINES:
        yield ROOT / f"docs/install/alkstore-{engine}.sql", compose(engine, SQL)
        yield ROOT / f"docs/install/alkstore-{engine}-migration.sql", migration_script(engine)


def contract() -> Outputs:
    source = re.sub("--.*", "", compose("postgres", SQL))
    regions = {"layers": _layer_table(source), "clauses": _clause_table()}
    yield with_regions("docs/contract.md", regions)
    yield with_regions("docs/contract/calls.md", {"calls": _call_tables(source)})


def _layer_table(source: str) -> str:
    functions = set(re.findall(r"CREATE OR REPLACE FUNCTION \S+\.(\w+)\(", source))
    pages = {id: clause.page.name for id, clause in clauses().items()}

    def link(name: str) -> str:
        id = ITEMS[name].clauses.split()[0]
        return f"[`{name}`](contract/{pages[id]}#{id})"

    rows = [
        (f"**{layer.title}**", layer.summary, ", ".join(map(link, in_layer(key, functions))))
        for key, layer in LAYERS.items()
    ]
    return markdown_table(("Layer", "Purpose", "Calls"), rows)


def _call_tables(source: str) -> str:
    calls = {
        name: (f"`{name}({_arguments(name, source)})`", item.result, item.python)
        for name, item in ITEMS.items()
        if item.result
    }
    return "".join(
        f"\n## {layer.title}\n" + markdown_table(("Call", "Result", "Python"), rows)
        for key, layer in LAYERS.items()
        if (rows := [calls[name] for name in in_layer(key, calls)])
    )


def _clause_table() -> str:
    navigation = "docs/site/zensical.toml"
    pages = re.findall(r'"docs/contract/(.+?)"', read(ROOT / navigation))
    if unlisted := {page.name for page in ROOT.glob("docs/contract/*.md")} - set(pages):
        raise ValueError(f"add {', '.join(sorted(unlisted))} to {navigation}")
    links: dict[str, list[str]] = {page: [] for page in pages}
    for id, clause in clauses().items():
        links[clause.page.name].append(f"[{id}](contract/{clause.page.name}#{id})")
    links["calls.md"] = ["None; lists arguments, result columns and Python methods"]
    rows = []
    for page in pages:
        title = read(ROOT / "docs/contract" / page).partition("\n")[0].removeprefix("# ")
        rows.append((f"[{title}](contract/{page})", ", ".join(links[page])))
    return markdown_table(("Page", "Clauses"), rows)


def _arguments(function: str, source: str) -> str:
    """Name the arguments of the longest overload, or only the required ones if there are many."""
    overloads = re.findall(rf"CREATE OR REPLACE FUNCTION \S+\.{function}\(([^)]*)", source)
    declared = [argument.split() for argument in max(overloads, key=len).split(",")]
    inputs = [words for words in declared if words and words[0] != "OUT"]
    if len(inputs) > _MOST_ARGUMENTS_SHOWN:
        inputs = [*(words for words in inputs if "DEFAULT" not in words), ["…"]]
    return ", ".join(words[0] for words in inputs)


def python() -> Outputs:
    reference = python_reference.Reference()
    yield python_reference.PAGE, reference.text
    if reference.undocumented:
        raise ValueError(f"these names need a docstring: {', '.join(reference.undocumented)}")


def sql() -> Outputs:
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(compose("sqlite", SQL))
        entries = sql_reference.sqlite_entries(connection)
    with server_url() as server, _installation(server) as url, psycopg.connect(url) as db:
        entries += sql_reference.postgres_entries(db)
    yield ROOT / "docs/reference/sql.md", sql_reference.page(entries)


@contextmanager
def _installation(server: str) -> Iterator[str]:
    """Install alkstore in a temporary database, and yield its URL."""
    name = "alkstore_reference"
    drop = ["-c", f"DROP DATABASE IF EXISTS {name} WITH (FORCE)"]
    pgtap.psql(*drop, "-c", f"CREATE DATABASE {name}", database=server)
    url = server.rpartition("/")[0] + "/" + name
    try:
        pgtap.psql("-f", pgtap.INSTALL, database=url)
        yield url
    finally:
        pgtap.psql(*drop, database=server)
