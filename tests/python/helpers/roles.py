"""Login roles on PostgreSQL."""

import itertools
import os
from urllib.parse import quote, urlsplit

import psycopg
from psycopg import sql

KINDS = ("application", "producer", "worker", "scheduler", "viewer", "operator")
PASSWORD = "secret"

_numbers = itertools.count(1)


class Roles:
    """Creates login roles for one test. Names are unique because roles are server-wide."""

    def __init__(self, pg_url: str) -> None:
        self.pg_url = pg_url
        self.owner = psycopg.connect(pg_url, autocommit=True)
        self._made: list[str] = []

    def create(self, kind: str = "stranger", *more: str) -> str:
        """Create a role and return its login URL. It gets the grants of its kinds in KINDS."""
        name = f"alkstore {kind} {os.getpid()} {next(_numbers)}"
        create = sql.SQL("CREATE ROLE {} LOGIN PASSWORD {}")
        self.owner.execute(create.format(sql.Identifier(name), PASSWORD))
        self._made.append(name)
        for each in (kind, *more):
            if each in KINDS:
                self.owner.execute(f"SELECT alkstore.grant_{each}(%s)", (name,))
        host = urlsplit(self.pg_url).netloc.rpartition("@")[2]
        return urlsplit(self.pg_url)._replace(netloc=f"{quote(name)}:{PASSWORD}@{host}").geturl()

    def close(self) -> None:
        for name in map(sql.Identifier, self._made):
            self.owner.execute(sql.SQL("DROP OWNED BY {} CASCADE").format(name))
            self.owner.execute(sql.SQL("DROP ROLE {}").format(name))
        self.owner.close()
