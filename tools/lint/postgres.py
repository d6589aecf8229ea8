"""Checks that sql/postgres parses, qualifies its names, and secures and comments its public API.

Run by `python -m tools.lint`.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from pglast import ast, enums, parse_plpgsql, parse_sql, split
from pglast.parser import ParseError
from pglast.visitors import Ancestor, Skip, Visitor

SCHEMA = "alkstore"
KNOWN_SCHEMAS = {SCHEMA, "pg_catalog"}
SEARCH_PATH = ("pg_catalog", "pg_temp")
# These public functions build dynamic SQL, so they must not run with the owner's privileges.
INVOKER = {
    "grant_application(text)",
    "grant_producer(text)",
    "grant_worker(text)",
    "grant_scheduler(text)",
    "grant_viewer(text)",
    "grant_operator(text)",
    "revoke_all(text)",
}

# Some versions of pglast include the preceding comments in a statement's text.
BEFORE_STATEMENT = re.compile(r"\A(?:\s+|--[^\n]*)+")


@dataclass(frozen=True)
class Statement:
    """A statement of a file, as text and as the parser's tree."""

    file: str
    line: int
    text: str
    node: Any

    def format_problem(self, text: str) -> str:
        return f"{self.file}:{self.line}: {text}"


@dataclass
class Definitions:
    """The objects that the files create or comment on, by unqualified name or signature."""

    functions: set[str] = field(default_factory=set)
    types: set[str] = field(default_factory=set)
    comments: set[tuple[str, str]] = field(default_factory=set)


def check(files: Mapping[str, str]) -> list[str]:
    """Return the problems in `files`, which maps file names to SQL."""
    problems: list[str] = []
    statements: list[Statement] = []
    for file, text in files.items():
        try:
            statements += parse(file, text)
        except ParseError as error:
            problems.append(f"{file}: {error}")
    definitions = collect(statements)
    for statement in statements:
        problems += check_names(statement, statement.node, definitions)
        match statement.node:
            case ast.CreateFunctionStmt():
                problems += check_function(statement, definitions)
            case ast.DoStmt():
                problems += check_plpgsql(statement, definitions)
            case ast.ViewStmt(view=view) if not view.relname.startswith("_"):
                if ("view", view.relname) not in definitions.comments:
                    problems.append(statement.format_problem(f"view {view.relname} has no comment"))
    return problems


def parse(file: str, text: str) -> Iterator[Statement]:
    text = without_meta_commands(text)
    for part in split(text, only_slices=True):
        sql = BEFORE_STATEMENT.sub("", text[part])
        line = text[: part.stop - len(sql)].count("\n") + 1
        yield Statement(file, line, sql, parse_sql(sql)[0].stmt)


def without_meta_commands(text: str) -> str:
    """Take psql's commands out: those on a line of their own, and \\gset, which ends a query."""
    text = re.sub(r"\\gset\b.*$", ";", text, flags=re.MULTILINE)
    text = re.sub(r"(?<=[\s(]):(?='\w+')", "", text)  # a variable, as a literal
    return re.sub(r"^\\.*$", "", text, flags=re.MULTILINE)


def collect(statements: list[Statement]) -> Definitions:
    definitions = Definitions()
    for statement in statements:
        match statement.node:
            case ast.CreateFunctionStmt(funcname=name):
                definitions.functions.add(name[-1].sval)
            case ast.CompositeTypeStmt(typevar=name):
                definitions.types.add(name.relname)
            case ast.CreateDomainStmt(domainname=name) | ast.CreateEnumStmt(typeName=name):
                definitions.types.add(name[-1].sval)
            case ast.CreateStmt(relation=name) | ast.ViewStmt(view=name):
                definitions.types.add(name.relname)  # every table and view defines a row type
            case ast.CommentStmt(objtype=enums.ObjectType.OBJECT_FUNCTION, object=o):
                definitions.comments.add(("function", signature(o.objname, o.objargs)))
            case ast.CommentStmt(objtype=enums.ObjectType.OBJECT_VIEW, object=o):
                definitions.comments.add(("view", o[-1].sval))
    return definitions


def signature(name: tuple[Any, ...], types: tuple[Any, ...] | None) -> str:
    type_names = (t.names[-1].sval + "[]" * len(t.arrayBounds or ()) for t in types or ())
    return f"{name[-1].sval}({', '.join(type_names)})"


# -- functions ------------------------------------------------------------------------------------


def check_function(statement: Statement, definitions: Definitions) -> Iterator[str]:
    node = statement.node
    options = [(option.defname, option.arg) for option in node.options or ()]
    output = (
        enums.FunctionParameterMode.FUNC_PARAM_OUT,
        enums.FunctionParameterMode.FUNC_PARAM_TABLE,
    )
    inputs = tuple(p.argType for p in node.parameters or () if p.mode not in output)
    name = signature(node.funcname, inputs)
    if node.is_procedure:
        setting = f"SET LOCAL search_path = {', '.join(SEARCH_PATH)};"
        body = re.sub("--.*", "", statement.text)
        body = re.sub(r"COMMIT;\s*END \$\$", "", body)  # the next transaction is the caller's
        if re.search(rf"(^BEGIN\b|\b(COMMIT|ROLLBACK)\b[^;]*;)(?!\s*{setting})", body, re.M):
            yield statement.format_problem(f"{name} must start each transaction with {setting}")
    elif not name.startswith("_"):
        paths = [
            tuple(value.val.sval for value in arg.args or ())
            for option, arg in options
            if option == "set" and arg.name == "search_path"
        ]
        if paths != [SEARCH_PATH]:
            yield statement.format_problem(
                f"{name} lacks SET search_path = {', '.join(SEARCH_PATH)}"
            )
        definer = any(option == "security" and arg.boolval for option, arg in options)
        if definer == (name in INVOKER):
            expected = "INVOKER" if definer else "DEFINER"
            yield statement.format_problem(f"{name} is not SECURITY {expected}")
        if ("function", name) not in definitions.comments:
            yield statement.format_problem(f"{name} has no comment")
    settings = dict(options)
    if settings["language"].sval == "plpgsql":
        yield from check_plpgsql(statement, definitions)
    elif "as" in settings:
        yield from check_body(statement, settings["as"][0].sval, definitions)


def check_plpgsql(statement: Statement, definitions: Definitions) -> Iterator[str]:
    """Check every statement and expression in a PL/pgSQL function or DO block."""
    if re.search(r"\bpublic\.", statement.text):
        yield statement.format_problem("names something in the schema public")
    try:
        for query in queries(statement.text):
            yield from check_body(statement, query, definitions)
    except ParseError as error:
        yield statement.format_problem(f"PL/pgSQL: {error}")


def queries(text: str) -> Iterator[str]:
    """Yield the SQL in a PL/pgSQL function or DO block. Expressions are wrapped in a SELECT."""
    return queries_in(plpgsql_tree(text))


def plpgsql_tree(text: str) -> Any:
    # The parser has no catalog, and accepts types only from pg_catalog and public.
    return parse_plpgsql(re.sub(rf"\b{SCHEMA}\.", "public.", without_variable_collations(text)))


def without_variable_collations(text: str) -> str:
    """Take COLLATE out of declarations, where the parser rejects it for all but plain `text`."""
    return re.sub(r'(text|\[\]) COLLATE (pg_catalog\.)?"C"(?=;| :=)', r"\1", text)


def queries_in(parsed: Any) -> Iterator[str]:
    """Like `queries`, for any part of a `plpgsql_tree`."""
    for expression in expressions(parsed):
        query = re.sub(r"\bpublic\.", f"{SCHEMA}.", expression["query"])
        if expression["parseMode"] == 2:  # an expression
            query = f"SELECT {query}"
        elif expression["parseMode"] > 2:  # an assignment
            query = "SELECT " + re.split(r":?=", query, maxsplit=1)[1]
        yield query


def expressions(parsed: Any) -> Iterator[Any]:
    if isinstance(parsed, dict):
        for key, value in parsed.items():
            if key == "PLpgSQL_expr":
                yield value
            else:
                yield from expressions(value)
    elif isinstance(parsed, list):
        for value in parsed:
            yield from expressions(value)


def check_body(statement: Statement, sql: str, definitions: Definitions) -> Iterator[str]:
    try:
        parsed = parse_sql(sql)
    except ParseError as error:
        yield statement.format_problem(f"{error} in: {sql}")
        return
    yield from check_names(statement, parsed, definitions)


# -- names ----------------------------------------------------------------------------------------


def check_names(statement: Statement, node: Any, definitions: Definitions) -> list[str]:
    """Return a problem for each name that has no schema or an unexpected one.

    Built-in functions and types need no schema: inside a function the fixed search_path finds them,
    and elsewhere they are resolved once, during installation.
    """
    with_queries = WithQueries()
    with_queries(node)
    visitor = Names(definitions, with_queries.names)
    visitor(node)
    return [statement.format_problem(text) for text in visitor.problems]


class WithQueries(Visitor):
    def __init__(self) -> None:
        self.names: set[str] = set()

    def visit_CommonTableExpr(self, ancestors: Ancestor, node: Any) -> None:
        self.names.add(node.ctename)


class Names(Visitor):
    def __init__(self, definitions: Definitions, with_queries: set[str]) -> None:
        self.definitions = definitions
        self.with_queries = with_queries
        self.problems: list[str] = []

    def must_be_known(self, schema: str, name: str) -> None:
        if schema not in KNOWN_SCHEMAS and (schema, name) != ("pg_temp", "alkstore_commit"):
            self.problems.append(f"{schema}.{name}: a name in a foreign schema")

    def must_be_qualified(self, name: Any, parts: int = 2) -> None:
        texts = [part.sval for part in name]
        if len(texts) < parts:
            self.problems.append(f"{'.'.join(texts)}: a name without its schema")
        else:
            self.must_be_known(texts[0], texts[1])

    def visit_RangeVar(self, ancestors: Ancestor, node: Any) -> None:
        if node.schemaname:
            self.must_be_known(node.schemaname, node.relname)
        elif node.relname not in self.with_queries:
            self.problems.append(f"{node.relname}: a relation without its schema")

    def visit_LockingClause(self, ancestors: Ancestor, node: Any) -> Any:
        return Skip  # FOR UPDATE OF names aliases

    def visit_FuncCall(self, ancestors: Ancestor, node: Any) -> None:
        if len(node.funcname) > 1 or node.funcname[0].sval in self.definitions.functions:
            self.must_be_qualified(node.funcname)

    def visit_TypeName(self, ancestors: Ancestor, node: Any) -> None:
        if node.names and (len(node.names) > 1 or node.names[0].sval in self.definitions.types):
            self.must_be_qualified(node.names)

    def visit_ObjectWithArgs(self, ancestors: Ancestor, node: Any) -> None:
        self.must_be_qualified(node.objname)

    def visit_CreateFunctionStmt(self, ancestors: Ancestor, node: Any) -> None:
        self.must_be_qualified(node.funcname)

    def visit_CreateTrigStmt(self, ancestors: Ancestor, node: Any) -> None:
        self.must_be_qualified(node.funcname)

    def visit_CommentStmt(self, ancestors: Ancestor, node: Any) -> None:
        if isinstance(node.object, tuple):
            column = node.objtype == enums.ObjectType.OBJECT_COLUMN
            self.must_be_qualified(node.object, parts=3 if column else 2)
