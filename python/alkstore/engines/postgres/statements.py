"""Executes calls as prepared statements through libpq, which takes half the CPU time of a cursor.

psycopg still converts the values and waits for the server, so Ctrl-C cancels a statement as usual.
"""

from __future__ import annotations

from itertools import count
from typing import Any

from psycopg import Connection, errors, generators, pq
from psycopg.adapt import PyFormat, Transformer

from ...calls import Call, Rows
from ..adapters import postgres_rows

_MAX_PREPARED = 100  # for each connection; further statements use a cursor
_AUTO_FORMAT = (PyFormat.AUTO,)
_FATAL_ERROR = pq.ExecStatus.FATAL_ERROR


class PreparedStatements:
    """The statements that are prepared on one connection, which must be in autocommit mode."""

    def __init__(self, connection: Connection[Any]) -> None:
        self._transformer = Transformer(connection.adapters)
        self._names: dict[tuple[str, tuple[int, ...] | None], bytes] = {}  # by SQL and types
        # A name is never reused, because an interrupted attempt may have prepared it.
        self._numbers = count(1)

    def execute(self, connection: Connection[Any], call: Call[Any]) -> Rows:
        """Return the rows of a call, and prepare its statement if this is the first use."""
        if not call.values:  # it may consist of several statements, which cannot be prepared
            return postgres_rows(connection, call)
        pgconn, transformer = connection.pgconn, self._transformer
        values = transformer.dump_sequence(call.values, _AUTO_FORMAT * len(call.values))
        key = (call.sql, transformer.types)
        name = self._names.get(key)
        if name is None:
            if len(self._names) >= _MAX_PREPARED:
                return postgres_rows(connection, call)
            name = b"alkstore_%d" % next(self._numbers)
            pgconn.send_prepare(name, call.sql.encode(), transformer.types)
            _result(connection)
            self._names[key] = name
        pgconn.send_query_prepared(name, values, transformer.formats)
        if call.meanwhile:
            call.meanwhile()
        result = _result(connection)
        transformer.set_pgresult(result)
        try:
            return transformer.load_rows(0, result.ntuples, tuple)
        finally:
            transformer.set_pgresult(None)  # an idle connection must not keep large payloads


def _result(connection: Connection[Any]) -> pq.abc.PGresult:
    """Wait for the result of the statement that was sent, and raise its error if it failed."""
    results: list[pq.abc.PGresult] = connection.wait(generators.execute(connection.pgconn))
    for result in results:  # an error at commit follows the rows
        if result.status == _FATAL_ERROR:
            raise errors.error_from_result(result)
    return results[0]
