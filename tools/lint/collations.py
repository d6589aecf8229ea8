"""Checks that no public PostgreSQL function uses text with its caller's collation.

sql/postgres/core/names.sql has the reason and the two permitted forms. The SQL tests make every
call with other collations, but cannot reach every use of every argument.

Run by `python -m tools.lint`.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from pglast import ast
from pglast.enums import FunctionParameterMode

from tools.lint.citus import find_nodes, path, query_trees
from tools.lint.postgres import Statement, parse

TEXT_VARIABLE = re.compile(
    r"^ +(\w+) (?:CONSTANT )?(?:pg_catalog\.)?text(?:\[\])?( COLLATE [^ ;]+)?(?:;| :=)", re.M
)


def check(files: Mapping[str, str]) -> list[str]:
    """Return the problems in `files`, a map of names to SQL that has passed postgres.check."""
    return [
        statement.format_problem(text)
        for file, sql in files.items()
        for statement in parse(file, sql)
        if isinstance(statement.node, ast.CreateFunctionStmt)
        for text in dict.fromkeys(function_problems(statement))
    ]


def function_problems(function: Statement) -> Iterator[str]:
    name = function.node.funcname[-1].sval
    arguments = {
        parameter.name
        for parameter in function.node.parameters or ()
        if parameter.argType.names[-1].sval == "text"
        and parameter.mode != FunctionParameterMode.FUNC_PARAM_OUT
    }
    if name.startswith("_") or not arguments:
        return
    variables = dict(TEXT_VARIABLE.findall(function.text))
    for variable, collation in variables.items():
        if not collation:
            yield f"{name} declares {variable} without COLLATE"
    unsafe = arguments - variables.keys()
    hidden = arguments if f"<<{name}>>" not in function.text else unsafe
    unsafe |= {f"{name}.{argument}" for argument in hidden}
    for tree in query_trees(function.node, function.text):
        safe = {id(node) for node in safe_uses(tree)}
        for use in find_nodes(tree, ast.ColumnRef):
            if path(use) in unsafe and id(use) not in safe:
                yield f"{name} uses {path(use)} with its caller's collation"


def safe_uses(tree: Any) -> Iterator[Any]:
    """Yield the expressions whose own collation has no effect."""
    yield from (node.arg for node in find_nodes(tree, ast.CollateClause, ast.NullTest))
    for call in find_nodes(tree, ast.FuncCall):
        if any(isinstance(argument, ast.CollateClause) for argument in call.args or ()):
            yield from call.args
