"""Checks that the copies of each condition in PostgreSQL's claim agree.

The claim repeats these conditions, because Citus cannot pass a job's row to a function. If one copy
changed alone, the treatment of a job would depend on the path that picked it. Copies are found by
what they decide, and are compared without layout, comments and table aliases.

Run by `python -m tests.lint`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from statistics import mode
from typing import Any

from pglast import ast
from pglast.stream import RawStream

from tests.lint.citus import find_nodes, query_trees
from tests.lint.postgres import Statement, parse

CLAIM_FILE = re.compile(r"(claim|pick|choose)\w*\.sql$")
NEGATED = "negates a picked ID"
ALONE = "makes a job run alone"
CLAIMED_ALONE = "reports a claimed job as alone"
HAS_KEY = "detects a key"
COLUMNS = {"alone": ALONE, "has_key": HAS_KEY}
# Only the claims of earlier releases call these functions, so they keep their old conditions.
FROZEN = {"_alone", "_pick"}


def check(files: Mapping[str, str]) -> list[str]:
    """Return the problems in `files`, a map of names to SQL that has passed postgres.check."""
    copies: dict[str, list[tuple[Statement, str]]] = {
        purpose: [] for purpose in (NEGATED, ALONE, CLAIMED_ALONE, HAS_KEY)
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
            if isinstance(statement.node, ast.CreateFunctionStmt) and name(statement) not in FROZEN:
                yield statement


def conditions(tree: Any) -> Iterator[tuple[str, Any]]:
    """Yield the purpose and the expression of each copy in a query."""
    for node in find_nodes(tree, ast.CaseWhen, ast.ResTarget):
        if isinstance(node, ast.CaseWhen):
            result = normalized(node.result)
            if result == "- id":
                yield NEGATED, node.expr
                yield ALONE, first_term(node.expr)
            elif result == "'alone'":
                yield ALONE, node.expr
        elif node.name in COLUMNS:
            yield COLUMNS[node.name], node.val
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
