"""The SQL surface of an installed schema, and how the shapes in it differ from another's."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterable

import psycopg

from . import Parameter, Signature, Surface

_FUNCTIONS = """
    SELECT p.proname, p.pronargs - p.pronargdefaults,
      coalesce(p.proargnames[:p.pronargs], '{}'), p.proargtypes::regtype[]::text[],
      CASE WHEN p.proretset THEN 'SETOF ' ELSE '' END || t.oid::regtype::text,
      ARRAY(
        SELECT ARRAY[name, type::regtype::text] FROM (
          SELECT a.name, a.type, a.n
          FROM unnest(p.proargnames, p.proallargtypes, p.proargmodes)
            WITH ORDINALITY a (name, type, mode, n)
          WHERE a.mode IN ('o', 'b', 't')
          UNION ALL
          SELECT a.attname, a.atttypid, a.attnum FROM pg_attribute a
          WHERE a.attrelid = t.typrelid AND NOT a.attisdropped) c
        ORDER BY n)
    FROM pg_proc p JOIN pg_type t ON t.oid = p.prorettype
    WHERE p.pronamespace = 'alkstore'::regnamespace AND p.proname !~ '^_'"""
_RELATIONS = """
    SELECT CASE c.relkind WHEN 'c' THEN 'type' ELSE 'view' END, c.relname,
      array_agg(ARRAY[a.attname::text, format_type(a.atttypid, a.atttypmod)] ORDER BY a.attnum)
    FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid AND NOT a.attisdropped
    WHERE c.relnamespace = 'alkstore'::regnamespace AND c.relkind IN ('c', 'v')
      AND c.relname !~ '^_'
    GROUP BY 1, 2"""


def of_postgres(connection: psycopg.Connection) -> Surface:
    """A type is part of the name of its argument or column, so changing it is a removal."""
    found: Surface = {}
    for name, required, names, types, result, columns in connection.execute(_FUNCTIONS):
        arguments = _in_order(map(" ".join, zip(names, types, strict=True)), required)
        found.setdefault(f"postgres function {name}", []).append(arguments)
        returned = found.setdefault(f"postgres function {name} returning {result}", [])
        returned.append(_in_order(map(" ".join, columns)))
    for kind, name, columns in connection.execute(_RELATIONS):
        found[f"postgres {kind} {name}"] = [_in_order(map(" ".join, columns))]
    return found


def of_sqlite(connection: sqlite3.Connection, with_types: bool) -> Surface:
    """A call is a view or table with a trigger. Its columns are the arguments and the result.

    Types are the declared ones. A view's column that is computed by an expression has none.
    """
    found: Surface = {}
    objects = "SELECT type, tbl_name, sql FROM sqlite_schema WHERE tbl_name GLOB 'alkstore_*'"
    for kind, name, sql in connection.execute(objects).fetchall():
        if kind in ("table", "view"):
            label = "trim(name || ' ' || type)" if with_types else "name"
            columns = connection.execute(f"SELECT {label} FROM pragma_table_xinfo(?)", [name])
            found[f"sqlite {name}"] = [_in_order(column for (column,) in columns)]
        elif kind == "trigger":
            found[f"sqlite {re.search('INSERT|UPDATE|DELETE', sql)[0]} on {name}"] = []
    return found


def shape_changes(old: Surface, new: Surface) -> list[str]:
    """The items of `old` that differ in `new` in any way, even by an addition or an overload."""
    return [
        f"{item}: {_describe(signatures)} became {_describe(new.get(item))}"
        for item, signatures in sorted(old.items())
        if item not in new or sorted(signatures) != sorted(new[item])
    ]


def _describe(signatures: list[Signature] | None) -> str:
    if signatures is None:
        return "nothing"
    lists = (", ".join(f"{p.name}{' (required)' * p.required}" for p in s) for s in signatures)
    return " and ".join(f"({each})" for each in sorted(lists))


def _in_order(names: Iterable[str], required: int = 0) -> Signature:
    return [Parameter(name, position, position < required) for position, name in enumerate(names)]
