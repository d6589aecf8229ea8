"""The ways of installing alkstore on PostgreSQL."""

import os
import re
import subprocess
from pathlib import Path

import psycopg
import pytest

from alkstore._engines.installers import SCHEMA_VERSION, installer

SOURCES = Path(__file__).parents[3] / "sql/postgres"
UNINSTALL = (SOURCES / "uninstall.sql").read_text()
ALREADY = f"alkstore {SCHEMA_VERSION} is already installed"


def by_psql(url: str) -> list[str]:
    """Install with psql, and return the notices."""
    psql = ["psql", "-Xq", "-d", url, "-f", SOURCES / "install.sql"]
    done = subprocess.run(psql, capture_output=True, text=True, env=os.environ | {"LC_ALL": "C"})
    assert done.returncode == 0, done.stderr
    assert done.stdout == ""
    return re.findall("NOTICE:  (.*)", done.stderr)


def by_one_file(url: str, schema: str | None = None) -> list[str]:
    """Install with the single-file installer, and return the notices."""
    notices: list[str] = []
    with psycopg.connect(url, autocommit=True) as connection:
        connection.add_notice_handler(lambda n: notices.append(n.message_primary or ""))
        if schema is not None:
            connection.execute("SELECT set_config('alkstore.schema', %s, false)", (schema,))
        connection.execute(installer("postgres").encode())
    return notices


ways = pytest.mark.parametrize("install", [by_psql, by_one_file])
