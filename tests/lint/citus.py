"""What sql/postgres does without, so that Citus can keep the jobs on another server.

Citus sends a query on tables there as a whole, as text, and refuses what might come out otherwise
there. A function that is called in it must not use tables, nor take a row, whose type has another
name there. A view that reads the system catalogs must read no table there, and must name a table
that stays on the coordinator.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from pglast import ast, parse_sql
from pglast.visitors import Ancestor, Visitor

from tests.lint.postgres import SCHEMA, Statement, parse, queries

MOVED = {"_job", "_dead_job", "_keyed_job"}  # by citus.sql; the other tables stay


@dataclass
class Function:
    immutable: bool
    uses_tables: bool
    calls: set[str]


def check(files: Mapping[str, str]) -> list[str]:
    """The complaints about files, given as name and text. They parse: postgres.py has looked."""
    found: list[tuple[Statement, Any]] = []
    functions: dict[str, Function] = {}
    views: dict[str, Statement] = {}
    for file, text in files.items():
        for statement in parse(file, text):
            planned = list(trees(statement.node, statement.text))
            found += [(statement, tree) for tree in planned]
            if isinstance(statement.node, ast.ViewStmt):
                views[statement.node.view.relname] = statement
            if isinstance(statement.node, ast.CreateFunctionStmt):
                volatility = options(statement.node).get("volatility")
                functions[statement.node.funcname[-1].sval] = Function(
                    immutable=volatility is not None and volatility.sval == "immutable",
                    uses_tables=any(tables(tree) for tree in planned),
                    calls={name for tree in planned for name, _ in calls(tree)},
                )
    for _ in functions:  # no chain of calls is longer
        for function in functions.values():
            called = (functions[name] for name in function.calls & functions.keys())
            function.uses_tables |= any(other.uses_tables for other in called)
    complaints = [
        statement.complain(text)
        for statement, tree in found
        for text in refused(tree, functions, views)
    ]
    complaints += [
        view.complain(text) for view in views.values() for text in refused_view(view.node, views)
    ]
    return list(dict.fromkeys(complaints))


def trees(node: Any, text: str) -> Iterator[Any]:
    """What the server plans when it reads a view or runs a function."""
    if isinstance(node, ast.ViewStmt):
        yield node.query
    elif isinstance(node, ast.CreateFunctionStmt):
        plpgsql = options(node)["language"].sval == "plpgsql"
        for query in queries(text) if plpgsql else [options(node)["as"][0].sval]:
            yield parse_sql(query)


def options(node: Any) -> dict[str, Any]:
    return {option.defname: option.arg for option in node.options}


def expanded(tree: Any, views: Mapping[str, Statement]) -> Iterator[Any]:
    """A query, and the queries of the views that it reads at any depth."""
    yield tree
    for node in within(tree, ast.RangeVar):
        if node.schemaname == SCHEMA and node.relname in views:
            yield from expanded(views[node.relname].node.query, views)


def read(tree: Any, views: Mapping[str, Statement], schema: str = SCHEMA) -> set[str]:
    """The relations of a schema that a query reads, directly or through views."""
    nodes = (node for query in expanded(tree, views) for node in within(query, ast.RangeVar))
    return {node.relname for node in nodes if node.schemaname == schema} - views.keys()


def refused_view(view: Any, views: Mapping[str, Statement]) -> Iterator[str]:
    if not read(view.query, views, "pg_catalog"):
        return
    ours = read(view.query, views)
    if ours & MOVED:
        yield "a view reads both jobs and the system catalogs"
    named = {
        cast.arg.val.sval.removeprefix(f"{SCHEMA}.")
        for query in expanded(view.query, views)
        for cast in within(query, ast.TypeCast)
        if cast.typeName.names[-1].sval == "regclass" and isinstance(cast.arg, ast.A_Const)
    }
    if not {name for name in ours | named if name.startswith("_")} - MOVED - views.keys():
        yield "a view reads the system catalogs and names no table of the coordinator"


def refused(
    tree: Any, functions: Mapping[str, Function], views: Mapping[str, Statement]
) -> Iterator[str]:
    rows = tables(tree)
    for name, arguments in calls(tree):
        if name in functions and functions[name].uses_tables and read(tree, views) & MOVED:
            yield f"{name}, which uses tables, is called in a query on tables"
        if any(isinstance(a, ast.ColumnRef) and path(a) in rows for a in arguments):
            yield f"{name} is called with a row of a table"
    sources = {node.relname for node in within(tree, ast.RangeVar)}
    sources |= {node.aliasname for node in within(tree, ast.Alias)}
    ours = {node.relname for node in within(tree, ast.RangeVar) if node.schemaname == SCHEMA}
    if ours & MOVED and ours - MOVED and (any(changes(tree)) or within(tree, ast.LockingClause)):
        yield "rows are changed or locked in a query on tables of two servers"
    for change in changes(tree):
        for name, _ in calls(change):
            if name in functions and not functions[name].immutable:
                yield f"{name}, which is not IMMUTABLE, is called in a change of a table"
        for term in within(change, ast.A_Expr):
            columns = (path(node).partition(".") for node in within(term, ast.ColumnRef))
            if (
                term.name[-1].sval in ("+", "-")
                and has_interval(term)
                and any(dot and source in sources for source, dot, _ in columns)
            ):
                yield "an interval and a column are added up in a change of a table"


def changes(tree: Any) -> Iterator[Any]:
    """The parts of statements in which Citus is strict: UPDATE, DELETE, INSERT but for VALUES."""
    yield from within(tree, ast.UpdateStmt, ast.DeleteStmt)
    for insert in within(tree, ast.InsertStmt):
        parts = (insert.onConflictClause, insert.returningList)
        yield from (part for part in parts if part)
        if not insert.selectStmt.valuesLists:
            yield insert.selectStmt


def tables(tree: Any) -> set[str]:
    """The tables and views of ours in a query, by the names that they have in it."""
    return {
        node.alias.aliasname if node.alias else node.relname
        for node in within(tree, ast.RangeVar)
        if node.schemaname == SCHEMA
    }


def calls(tree: Any) -> list[tuple[str, tuple[Any, ...]]]:
    """The calls of functions of ours: name and arguments."""
    return [
        (node.funcname[1].sval, node.args or ())
        for node in within(tree, ast.FuncCall)
        if node.funcname[0].sval == SCHEMA
    ]


def has_interval(tree: Any) -> bool:
    makers = [node.funcname for node in within(tree, ast.FuncCall)]
    types = [node.names for node in within(tree, ast.TypeName)]
    return any(name[-1].sval in ("make_interval", "interval") for name in makers + types)


def path(column: Any) -> str:
    return ".".join(part.sval if isinstance(part, ast.String) else "*" for part in column.fields)


def within(tree: Any, *kinds: type) -> list[Any]:
    """All nodes of these kinds in a tree."""
    found = []

    class Search(Visitor):
        def visit(self, ancestors: Ancestor, node: Any) -> None:
            if isinstance(node, kinds):
                found.append(node)

    Search()(tree)
    return found
