"""Sets up a PL/Proxy router over several shards, as docs/operations/router.md describes."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo

GENERATOR = Path(__file__).resolve().parents[2] / "sql/postgres/front.sql"
SHARDS = """
    SELECT o.option_value FROM pg_foreign_server s, pg_options_to_table(s.srvoptions) o
    WHERE s.srvname = 'alkstore' ORDER BY o.option_name"""


def psql(url: str, script: str) -> str:
    """Run a script and return its output. Raise RuntimeError on any error or warning."""
    command = ["psql", "-X", "-v", "ON_ERROR_STOP=1", url]
    result = subprocess.run(command, input=script, text=True, capture_output=True)
    if result.returncode or result.stderr:
        raise RuntimeError(result.stderr)
    return result.stdout


def configure_shards(front: str, shards: Sequence[str]) -> None:
    """Configure the router at the URL `front` with the URLs of its shards."""
    conninfos = (make_conninfo(url, application_name="front") for url in shards)
    options = ", ".join(f"p{n} '{conninfo}'" for n, conninfo in enumerate(conninfos))
    with psycopg.connect(front) as connection:
        connection.execute(f"""
            CREATE EXTENSION IF NOT EXISTS plproxy;
            DROP SERVER IF EXISTS alkstore CASCADE;
            CREATE SERVER alkstore FOREIGN DATA WRAPPER plproxy OPTIONS ({options});
            CREATE USER MAPPING FOR CURRENT_USER SERVER alkstore""")


def make(front: str, shards: Sequence[str]) -> None:
    """Turn the database at `front` into a router, using SQL generated on the first shard."""
    configure_shards(front, shards)
    psql(front, psql(shards[0], f"\\i '{GENERATOR}'"))


def shards_of(url: str) -> list[str]:
    """Return the URLs of a router's shards, or an empty list if the database is not a router."""
    conninfos = (conninfo_to_dict(conninfo) for (conninfo,) in rows(url, SHARDS))
    return [
        "postgresql://{user}@{host}:{port}/{dbname}".format_map(conninfo) for conninfo in conninfos
    ]


def set_statement_timeout(url: str) -> None:
    """Give a database a default timeout that no test reaches."""
    rows(url, f"ALTER DATABASE {conninfo_to_dict(url)['dbname']} SET statement_timeout = '1h'")


def remote_statement_timeouts(front: str, server: str) -> list[str]:
    """Return the timeout that a new session of the router has in each of a server's databases."""
    function = f"""
        CREATE OR REPLACE FUNCTION timeouts() RETURNS SETOF text LANGUAGE plproxy
        AS $$ CLUSTER '{server}'; RUN ON ALL; SELECT current_setting('statement_timeout'); $$"""
    rows(front, function)
    return [timeout for (timeout,) in rows(front, "SELECT timeouts()")]


def rows(url: str, sql: str) -> list[Any]:
    with psycopg.connect(url) as connection:
        cursor = connection.execute(sql)
        return cursor.fetchall() if cursor.description else []
