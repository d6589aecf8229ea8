"""Checks that the copies of each condition in PostgreSQL's claim agree.

claim/rules.sql has the conditions that are written once. If one copy of the others changed alone,
the treatment of a job would depend on the path that claimed it. Copies are found by what they
decide, and are compared without layout, comments and table aliases.

Run by `python -m tools.lint`.
"""

import re
from collections.abc import Iterator, Mapping
from statistics import mode
from typing import Any

from pglast import ast
from pglast.stream import RawStream

from tools.lint.citus import find_nodes, query_trees
from tools.lint.postgres import Statement, parse

CLAIM_FILE = re.compile(r"(claim|\blease|choose)\w*\.sql$")
LEASE = "writes a lease"
CLAIMED_ALONE = "reports a claimed job as alone"
HAS_KEY = "detects a key"


def check(files: Mapping[str, str]) -> list[str]:
    """Return the problems in `files`, a map of names to SQL that has passed postgres.check."""
    copies: dict[str, list[tuple[Statement, str]]] = {
        purpose: [] for purpose in (LEASE, CLAIMED_ALONE, HAS_KEY)
    }
    for function in functions(files):
        for tree in query_trees(function.node, function.text):
            for purpose, condition in conditions(tree):
                copies[purpose].append((function, normalized(condition)))
    problems = []
    for purpose, found in copies.items():
        subject = f"the condition that {purpose}"
        if len(found) < 2:
            problems.append(f"sql/postgres: found no second copy of {subject}; update {__name__}")
            continue
        usual = mode(text for _, text in found)
        other = next(name(function) for function, text in found if text == usual)
        problems += [
            function.format_problem(f"{subject} is `{text}`, but {other} has `{usual}`")
            for function, text in found
            if text != usual
        ]
    return problems


def functions(files: Mapping[str, str]) -> Iterator[Statement]:
    for file, text in files.items():
        if not CLAIM_FILE.search(file):
            continue
        for statement in parse(file, text):
            if isinstance(statement.node, ast.CreateFunctionStmt):
                yield statement


def conditions(tree: Any) -> Iterator[tuple[str, Any]]:
    """Yield the purpose and the expression of each copy in a query."""
    for node in find_nodes(tree, ast.UpdateStmt, ast.ResTarget):
        if isinstance(node, ast.UpdateStmt):
            if any(column.name == "claimed_at" for column in node.targetList):
                columns = tuple(column for column in node.targetList if column.name != "slot")
                table = ast.RangeVar(relname=node.relation.relname, inh=True)
                yield LEASE, ast.UpdateStmt(relation=table, targetList=columns)
        elif node.name == "has_key":
            yield HAS_KEY, node.val
        elif (
            node.name is None
            and isinstance(node.val, ast.BoolExpr)
            and normalized(first_term(node.val)) == "lapsed"
        ):
            yield CLAIMED_ALONE, node.val


def first_term(condition: Any) -> Any:
    return condition.args[0] if isinstance(condition, ast.BoolExpr) else condition


def normalized(expression: Any) -> str:
    return re.sub(r"\b[a-z_]\w*\.", "", RawStream()(expression))  # type: ignore[no-untyped-call]


def name(function: Statement) -> str:
    return str(function.node.funcname[-1].sval)
