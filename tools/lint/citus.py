"""Checks that sql/postgres avoids constructs that Citus rejects when the jobs are on another node.

Citus sends a query on those tables to the other node as text, and rejects anything that might
behave differently there. A function called in such a query must not use tables or take a table's
row, because the row type has a different name on that node. A view that reads the system catalogs
must not read a moved table, and must name a table that stays on the coordinator. Citus reads the
tables of a view with the caller's rights, so `_grant_tables` must list those of the granted views.

The nodes lack functions that were created before Citus was added, so citus.sql must list every
function that a query on the moved tables calls.

Neither a ctid nor a row lock survives a shard move. A job's ctid is therefore valid only in the
statement that read it, and a public function must call `_pin_shard` before it locks or changes
a job. That call also makes the transaction commit in two phases.

Run by `python -m tools.lint`.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from pglast import ast, parse_sql
from pglast.enums import BoolExprType, CTEMaterialize
from pglast.visitors import Ancestor, Visitor

from tools.lint.postgres import SCHEMA, Statement, parse, plpgsql_tree, queries, queries_in

# citus.sql moves these off the coordinator.
MOVED = {"_job", "_dead_job", "_keyed_job", "_attempt", "_child"}
MOVED |= {"_batch", "_batch_tally", "_ended_batch", "_status"}

# The parser has no catalog. Add a built-in function here if pg_proc.provolatile is 'i' for it.
IMMUTABLE_BUILTINS = {"array_position", "max", "split_part", "width_bucket", "num_nulls"}
IMMUTABLE_BUILTINS |= {"abs", "make_interval", "regexp_replace", "to_timestamp"}

# The first variables of a function are its checked arguments, and lock nothing.
PINNING_DECLARATION = re.compile(
    rf"\$\$\n(<<\w+>>\n)?DECLARE\n(.* := {SCHEMA}\._check_\w*name\(.*\n)*"
    rf".* := {SCHEMA}\._pin_shard\("
)


@dataclass
class Function:
    immutable: bool
    uses_tables: bool
    calls: set[str]


def check(files: Mapping[str, str]) -> list[str]:
    """Return the problems in `files`, a map of names to SQL that has passed postgres.check."""
    found: list[tuple[Statement, Any]] = []
    functions: dict[str, Function] = {}
    views: dict[str, Statement] = {}
    statements = [statement for file, text in files.items() for statement in parse(file, text)]
    for statement in statements:
        planned = list(query_trees(statement.node, statement.text))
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
    # Propagate uses_tables to callers. No call chain is longer than the number of functions.
    for _ in functions:
        for function in functions.values():
            called = (functions[name] for name in function.calls & functions.keys())
            function.uses_tables |= any(other.uses_tables for other in called)
    problems = [
        statement.format_problem(text)
        for statement, tree in found
        for text in query_problems(tree, functions, views)
    ]
    problems += [
        view.format_problem(text)
        for view in views.values()
        for text in view_problems(view.node, views)
    ]
    problems += [
        statement.format_problem("an index on a job table is created outside a DO block")
        for statement in statements
        if isinstance(statement.node, ast.IndexStmt) and statement.node.relation.relname in MOVED
    ]
    problems += grant_problems(statements, views)
    problems += [
        statement.format_problem(text) for statement, tree in found for text in ctid_problems(tree)
    ]
    problems += pin_problems(statements)
    sent = [tree for _, tree in found if relations_read(tree, views) & MOVED]
    problems += [
        f"{file}: node_functions lacks {name}, which a query on jobs calls"
        for file, text in files.items()
        if file.endswith("citus.sql")
        for name in sorted(functions_reached(sent, functions) - node_functions(text))
    ]
    return list(dict.fromkeys(problems))


def functions_reached(trees: list[Any], functions: Mapping[str, Function]) -> set[str]:
    """The functions that these queries call, directly or through other functions."""
    reached = {name for tree in trees for name, _ in calls(tree)}
    while more := {c for name in reached & set(functions) for c in functions[name].calls} - reached:
        reached |= more
    return reached


def node_functions(script: str) -> set[str]:
    """The functions that citus.sql copies to the nodes."""
    listed = re.search(r"node_functions text\[\] := '([^']*)'", script)
    return set(re.findall(r"\w+", listed[1])) if listed else set()


def ctid_problems(tree: Any) -> Iterator[str]:
    """Report the statements that trust a ctid from an earlier statement."""
    if relations_read(tree, {}) & MOVED and uses_earlier_ctid(tree):
        yield "a row of a job table is found by a ctid from an earlier statement; use its ID"
        return
    for change in find_nodes(tree, ast.UpdateStmt, ast.DeleteStmt):
        where = change.whereClause
        if where and uses_earlier_ctid(where):
            is_and = isinstance(where, ast.BoolExpr) and where.boolop == BoolExprType.AND_EXPR
            if not is_and or all(uses_earlier_ctid(term) for term in where.args):
                yield "a row is changed by a ctid from an earlier statement; check its key too"


def uses_earlier_ctid(tree: Any) -> bool:
    """Whether a ctid is compared with anything but a ctid column or a subquery that selects one."""

    def is_ctid(node: Any) -> bool:
        if isinstance(node, ast.SubLink):
            return is_ctid(node.subselect)
        if isinstance(node, ast.SelectStmt):
            return any(is_ctid(target.val) for target in node.targetList or ())
        return isinstance(node, ast.ColumnRef) and path(node).rpartition(".")[2] == "ctid"

    pairs = [(term.lexpr, term.rexpr) for term in find_nodes(tree, ast.A_Expr)]
    pairs += [(s.testexpr, s.subselect) for s in find_nodes(tree, ast.SubLink) if s.testexpr]
    return any(is_ctid(left) != is_ctid(right) for left, right in pairs)


def pin_problems(statements: list[Statement]) -> Iterator[str]:
    """Report the public functions that can lock or change a job table's row before `_pin_shard`."""
    functions = [
        (statement.node.funcname[-1].sval, statement, list(unpinned_queries(statement)))
        for statement in statements
        if isinstance(statement.node, ast.CreateFunctionStmt)
    ]
    unsafe = {name for name, _, trees in functions if any(map(locks_or_changes_jobs, trees))}
    called = {(name, c) for name, _, trees in functions for t in trees for c, _ in calls(t)}
    while callers := {name for name, callee in called if callee in unsafe} - unsafe:
        unsafe |= callers
    for name, statement, _ in functions:
        if name in unsafe and not name.startswith("_"):
            yield statement.format_problem(f"{name} locks or changes jobs before _pin_shard")


def unpinned_queries(function: Statement) -> Iterator[Any]:
    """Yield the queries of a function up to its first `variable := _pin_shard(...)`.

    The assignment or declaration must be in the outermost block, because a branch or loop may be
    skipped and an exception releases the lock.
    """
    if options(function.node)["language"].sval != "plpgsql":
        yield from query_trees(function.node, function.text)
        return
    if PINNING_DECLARATION.search(function.text):
        return
    parsed = plpgsql_tree(function.text)[0]["PLpgSQL_function"]
    block = parsed["action"]["PLpgSQL_stmt_block"]
    yield from map(parse_sql, queries_in([parsed.get("datums"), block.get("exceptions")]))
    for step in block["body"]:
        for query in queries_in(step):
            yield parse_sql(query)
            if "PLpgSQL_stmt_assign" in step and re.match(
                rf"SELECT\s+{SCHEMA}\._pin_shard\(", query
            ):
                return


def locks_or_changes_jobs(tree: Any) -> bool:
    writes = find_nodes(tree, ast.InsertStmt, ast.UpdateStmt, ast.DeleteStmt)
    if any(write.relation.relname in MOVED for write in writes):
        return True
    return bool(find_nodes(tree, ast.LockingClause) and relations_read(tree, {}) & MOVED)


def grant_problems(statements: list[Statement], views: Mapping[str, Statement]) -> Iterator[str]:
    """Report views that join jobs with a table that `_grant_tables` denies to their readers."""
    lists: dict[str, dict[str, set[str]]] = {"_rights": {}, "_grant_tables": {}}
    for statement in statements:
        if isinstance(statement.node, ast.CreateFunctionStmt):
            pairs = re.findall(r"\('(\w+)', '\{([^}]*)\}'", statement.text)
            named = {key: set(re.findall(r"\w+", names)) for key, names in pairs}
            lists[statement.node.funcname[-1].sval] = named
    for kind, names in lists["_rights"].items():
        granted = {table for name in names for table in lists["_grant_tables"].get(name, ())}
        for name in sorted(names & views.keys()):
            read = relations_read(views[name].node.query, views)
            if read & MOVED and (missing := ", ".join(sorted(read - granted))):
                yield views[name].format_problem(f"_grant_tables does not give a {kind} {missing}")


def query_trees(node: Any, text: str) -> Iterator[Any]:
    """Yield the parse tree of each query in a view, function or DO block."""
    if isinstance(node, ast.ViewStmt):
        yield node.query
    elif isinstance(node, ast.DoStmt):
        yield from map(parse_sql, queries(text))
    elif isinstance(node, ast.CreateFunctionStmt):
        plpgsql = options(node)["language"].sval == "plpgsql"
        for query in queries(text) if plpgsql else [options(node)["as"][0].sval]:
            yield parse_sql(query)


def options(node: Any) -> dict[str, Any]:
    return {option.defname: option.arg for option in node.options}


def expand_views(tree: Any, views: Mapping[str, Statement]) -> Iterator[Any]:
    """A query, and the queries of the views that it reads at any depth."""
    yield tree
    for node in find_nodes(tree, ast.RangeVar):
        if node.schemaname == SCHEMA and node.relname in views:
            yield from expand_views(views[node.relname].node.query, views)


def relations_read(tree: Any, views: Mapping[str, Statement], schema: str = SCHEMA) -> set[str]:
    """The relations of a schema that a query reads, directly or through views."""
    nodes = (
        node for query in expand_views(tree, views) for node in find_nodes(query, ast.RangeVar)
    )
    return {node.relname for node in nodes if node.schemaname == schema} - views.keys()


def view_problems(view: Any, views: Mapping[str, Statement]) -> Iterator[str]:
    if not relations_read(view.query, views, "pg_catalog"):
        return
    relations = relations_read(view.query, views)
    if relations & MOVED:
        yield "a view reads both jobs and the system catalogs"
    named = {
        cast.arg.val.sval.removeprefix(f"{SCHEMA}.")
        for query in expand_views(view.query, views)
        for cast in find_nodes(query, ast.TypeCast)
        if cast.typeName.names[-1].sval == "regclass" and isinstance(cast.arg, ast.A_Const)
    }
    if not {name for name in relations | named if name.startswith("_")} - MOVED - views.keys():
        yield "a view reads the system catalogs and names no table of the coordinator"


def query_problems(
    tree: Any, functions: Mapping[str, Function], views: Mapping[str, Statement]
) -> Iterator[str]:
    rows = tables(tree)
    # A query on the coordinator's own tables is not sent anywhere, so it may call anything.
    for name, arguments in calls(tree) if relations_read(tree, views) & MOVED else ():
        if name in functions and functions[name].uses_tables:
            yield f"{name}, which uses tables, is called in a query on tables"
        if any(isinstance(a, ast.ColumnRef) and path(a) in rows for a in arguments):
            yield f"{name} is called with a row of a table"
    sources = {node.relname for node in find_nodes(tree, ast.RangeVar)}
    sources |= {node.aliasname for node in find_nodes(tree, ast.Alias)}
    relations = {
        node.relname for node in find_nodes(tree, ast.RangeVar) if node.schemaname == SCHEMA
    }
    if (
        relations & MOVED
        and relations - MOVED
        and (any(changes(tree)) or find_nodes(tree, ast.LockingClause))
    ):
        yield "rows are changed or locked in a query on tables of two servers"
    if relations_read(tree, views) & MOVED and has_local_lateral_call(tree, views):
        yield "a view such as activity is read beside jobs, and is not materialized"
    for insert in find_nodes(tree, ast.InsertStmt):
        is_fed = insert.withClause and any(changes(insert.withClause))
        if is_fed and relations_read(insert.selectStmt, views) & MOVED:
            yield "an INSERT selects from both a data-modifying CTE and a job table"
    for select in find_nodes(tree, ast.SelectStmt):
        if is_correlated_across_servers(select, views):
            yield "a subquery on jobs refers to a table of the coordinator"
    for update in find_nodes(tree, ast.UpdateStmt):
        values = [t.val for t in update.targetList if isinstance(t.val, ast.A_Indirection)]
        if update.relation.relname in MOVED and any(
            isinstance(value.indirection[-1], ast.A_Indices) for value in values
        ):
            yield "a column is set to an array element, which crashes Citus; wrap it in coalesce"
    for change in find_nodes(tree, ast.UpdateStmt, ast.DeleteStmt):
        if change.relation.relname in MOVED:
            for name in sorted(builtins_on_node(change, sources) - IMMUTABLE_BUILTINS):
                yield f"{name}, which is not in IMMUTABLE_BUILTINS, is called for each changed job"
    for change in changes(tree):
        for name, _ in calls(change):
            if name in functions and not functions[name].immutable:
                yield f"{name}, which is not IMMUTABLE, is called in a data-modifying statement"
        for term in find_nodes(change, ast.A_Expr):
            columns = (path(node).partition(".") for node in find_nodes(term, ast.ColumnRef))
            if (
                term.name[-1].sval in ("+", "-")
                and has_interval(term)
                and any(dot and source in sources for source, dot, _ in columns)
            ):
                yield "an interval and a column are added in a data-modifying statement"


def builtins_on_node(change: Any, sources: set[str]) -> set[str]:
    """The built-in functions that the coordinator cannot evaluate before it sends a statement."""
    conditionals = find_nodes(change, ast.CaseExpr, ast.CoalesceExpr)
    found = [call for term in conditionals for call in find_nodes(term, ast.FuncCall)]
    found += [
        call
        for call in find_nodes(change, ast.FuncCall)
        if any(path(c).partition(".")[0] in sources for c in find_nodes(call, ast.ColumnRef))
    ]
    return {call.funcname[-1].sval for call in found if call.funcname[0].sval != SCHEMA}


def has_local_lateral_call(tree: Any, views: Mapping[str, Statement]) -> bool:
    """Whether a query inlines a view on the coordinator's tables that joins two functions."""
    ctes = find_nodes(tree, ast.CommonTableExpr)
    apart = {
        id(node)
        for cte in ctes
        if cte.ctematerialized == CTEMaterialize.CTEMaterializeAlways
        and not relations_read(cte, views) & MOVED
        for node in find_nodes(cte, ast.RangeVar)
    }
    for node in find_nodes(tree, ast.RangeVar):
        if node.schemaname == SCHEMA and node.relname in views and id(node) not in apart:
            query = views[node.relname].node.query
            if not relations_read(query, views) & MOVED and any(
                sum(isinstance(item, ast.RangeFunction) for item in select.fromClause or ()) > 1
                for select in find_nodes(query, ast.SelectStmt)
            ):
                return True
    return False


def is_correlated_across_servers(select: Any, views: Mapping[str, Statement]) -> bool:
    """Whether a query on a coordinator's table passes its columns to a subquery on jobs."""
    local = {
        table.alias.aliasname if table.alias else table.relname
        for table in select.fromClause or ()
        if isinstance(table, ast.RangeVar)
        and table.schemaname == SCHEMA
        and table.relname not in MOVED | views.keys()
    }
    return any(
        path(column).partition(".")[0] in local - tables(subquery)
        for subquery in find_nodes(select, ast.SubLink, ast.RangeSubselect)
        if relations_read(subquery, views) & MOVED
        for column in find_nodes(subquery, ast.ColumnRef)
    )


def changes(tree: Any) -> Iterator[Any]:
    """Yield the parts that Citus restricts: UPDATE, DELETE, and INSERT except its VALUES list."""
    yield from find_nodes(tree, ast.UpdateStmt, ast.DeleteStmt)
    for insert in find_nodes(tree, ast.InsertStmt):
        parts = (insert.onConflictClause, insert.returningList)
        yield from (part for part in parts if part)
        if not insert.selectStmt.valuesLists:
            yield insert.selectStmt


def tables(tree: Any) -> set[str]:
    """Return the alias, or else the name, of each alkstore table and view in a query."""
    return {
        node.alias.aliasname if node.alias else node.relname
        for node in find_nodes(tree, ast.RangeVar)
        if node.schemaname == SCHEMA
    }


def calls(tree: Any) -> list[tuple[str, tuple[Any, ...]]]:
    """Return the name and arguments of each call to an alkstore function."""
    return [
        (node.funcname[1].sval, node.args or ())
        for node in find_nodes(tree, ast.FuncCall)
        if node.funcname[0].sval == SCHEMA
    ]


def has_interval(tree: Any) -> bool:
    makers = [node.funcname for node in find_nodes(tree, ast.FuncCall)]
    types = [node.names for node in find_nodes(tree, ast.TypeName)]
    return any(name[-1].sval in ("make_interval", "interval") for name in makers + types)


def path(column: Any) -> str:
    return ".".join(part.sval if isinstance(part, ast.String) else "*" for part in column.fields)


def find_nodes(tree: Any, *kinds: type) -> list[Any]:
    """All nodes of these kinds in a tree."""
    if id(tree) not in _WALKED:
        walk = _Walk()
        walk(tree)
        _WALKED[id(tree)] = tree, walk.nodes  # holding the tree keeps its id from being reused
    return [node for node in _WALKED[id(tree)][1] if isinstance(node, kinds)]


# Each tree is searched many times, and pglast's visitors are slow.
_WALKED: dict[int, tuple[Any, list[Any]]] = {}


class _Walk(Visitor):
    def __init__(self) -> None:
        self.nodes: list[Any] = []

    def visit(self, ancestors: Ancestor, node: Any) -> None:
        self.nodes.append(node)
