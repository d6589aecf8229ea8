"""A front of PL/Proxy, made as docs/operations/scaling.md says."""

from __future__ import annotations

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
    """What it prints. Raises RuntimeError with what it complains of."""
    command = ["psql", "-X", "-v", "ON_ERROR_STOP=1", url]
    done = subprocess.run(command, input=script, text=True, capture_output=True)
    if done.returncode or done.stderr:
        raise RuntimeError(done.stderr)
    return done.stdout


def name_shards(front: str, shards: Sequence[str]) -> None:
    """Tell PL/Proxy on the front where its shards are. All are URLs."""
    places = (make_conninfo(url, application_name="front") for url in shards)
    options = ", ".join(f"p{n} '{place}'" for n, place in enumerate(places))
    with psycopg.connect(front) as connection:
        connection.execute(f"""
            CREATE EXTENSION IF NOT EXISTS plproxy;
            DROP SERVER IF EXISTS alkstore CASCADE;
            CREATE SERVER alkstore FOREIGN DATA WRAPPER plproxy OPTIONS ({options});
            CREATE USER MAPPING FOR CURRENT_USER SERVER alkstore""")


def make(front: str, shards: Sequence[str]) -> None:
    name_shards(front, shards)
    psql(front, psql(shards[0], GENERATOR.read_text()))


def shards_of(url: str) -> list[str]:
    """Their URLs; none, if that is no front."""
    places = (conninfo_to_dict(place) for (place,) in rows(url, SHARDS))
    return ["postgresql://{user}@{host}:{port}/{dbname}".format_map(place) for place in places]


def rows(url: str, sql: str) -> list[Any]:
    with psycopg.connect(url) as connection:
        cursor = connection.execute(sql)
        return cursor.fetchall() if cursor.description else []
