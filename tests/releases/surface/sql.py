"""The SQL surface of an installed schema."""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Iterable

import psycopg

from . import Parameter, Signature, Surface

_FUNCTIONS = """
    SELECT p.proname, p.pronargs - p.pronargdefaults,
      coalesce(p.proargnames[:p.pronargs], '{}'), p.proargtypes::regtype[]::text[],
      CASE WHEN p.proretset THEN 'SETOF ' ELSE '' END
        || CASE t.typtype WHEN 'c' THEN 'record' ELSE t.oid::regtype::text END,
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
      array_agg(ARRAY[a.attname::text, a.atttypid::regtype::text] ORDER BY a.attnum)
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


def of_sqlite(connection: sqlite3.Connection) -> Surface:
    """A call is a view or table with a trigger. Its columns are the arguments and the result."""
    found: Surface = {}
    objects = "SELECT type, tbl_name, sql FROM sqlite_schema WHERE tbl_name GLOB 'alkstore_*'"
    for kind, name, sql in connection.execute(objects).fetchall():
        if kind in ("table", "view"):
            columns = connection.execute("SELECT name FROM pragma_table_xinfo(?)", [name])
            found[f"sqlite {name}"] = [_in_order(column for (column,) in columns)]
        elif kind == "trigger":
            found[f"sqlite {re.search('INSERT|UPDATE|DELETE', sql)[0]} on {name}"] = []
    return found


def _in_order(names: Iterable[str], required: int = 0) -> Signature:
    return [Parameter(name, position, position < required) for position, name in enumerate(names)]
