"""Installations on the Citus cluster that `make test-citus` names."""

import os
import secrets
from contextlib import ExitStack, closing, contextmanager
from copy import copy
from itertools import count
from urllib.parse import urlsplit

import psycopg

import alkstore
from tests.harness import releases
from tests.harness.features import use_every_feature
from tests.harness.releases import ROOT
from tests.python.helpers.commands import run
from tests.python.helpers.roles import KINDS, PASSWORD

_numbers = count()


def execute(url, statement, **server):
    with psycopg.connect(url, autocommit=True, **server) as connection:
        connection.execute(statement)


class Cluster:
    """Creates roles and schemas whose names start with a random prefix."""

    def __init__(self, url):
        self.url = url
        self.prefix = f"alkstore_test_{secrets.token_hex(3)}"
        self.admin = psycopg.connect(url, autocommit=True)
        for role in ("owner", *KINDS):
            self.admin.execute(f"CREATE ROLE {self.prefix}_{role} LOGIN PASSWORD '{PASSWORD}'")
        database = self.admin.info.dbname
        self.admin.execute(f'GRANT CREATE ON DATABASE "{database}" TO {self.prefix}_owner')

    def login(self, role):
        parts = urlsplit(self.url)
        host = parts.netloc.rpartition("@")[2]
        return parts._replace(netloc=f"{self.prefix}_{role}:{PASSWORD}@{host}").geturl()

    @contextmanager
    def installed(self, version=None, add_citus=None):
        """Install a release or else this version, move the jobs, and call each grant function.

        A release is also filled with data, for an upgrade.
        """
        # Before 0.5.0, only a superuser could install on Citus.
        owner = self.url if version == "0.4.1" else self.login("owner")
        site = Site(self, f"{self.prefix}_{next(_numbers)}", owner)
        try:
            with psycopg.connect(owner, autocommit=True) as connection:
                connection.execute(f"SET alkstore.schema = {site.schema}")
                if version:
                    connection.execute(releases.installer(version, "postgres").encode())
                else:
                    alkstore.install(owner, schema=site.schema)
                if add_citus:
                    add_citus()
                sql = releases.unpacked(version) / "alkstore/sql" if version else ROOT / "sql"
                # One role is granted before the move, and the others after it.
                connection.execute(f"SELECT {site.schema}.grant_viewer('{self.prefix}_viewer')")
                # Before 0.25.0, only a superuser could move an installation that preceded Citus.
                mover = self.admin if version and add_citus else connection
                mover.execute(f"SET alkstore.schema = {site.schema}")
                mover.execute((sql / "postgres/citus.sql").read_bytes())
                is_old = version and [int(part) for part in version.split(".")] < [0, 14]
                skipped = {"viewer", "application"} if is_old else {"viewer"}
                for kind in sorted(set(KINDS) - skipped):
                    connection.execute(f"SELECT {site.schema}.grant_{kind}('{self.prefix}_{kind}')")
            if version and not add_citus:  # erase_tenant failed there before 0.25.0
                use_every_feature(owner, site.schema)
            yield site
        finally:
            self.admin.execute(f"DROP SCHEMA IF EXISTS {site.schema} CASCADE")

    @contextmanager
    def installed_before_citus(self, version=None):
        """Like `installed`, in a new database that gets Citus only after alkstore."""
        with self.new_database() as (later, add_citus), later.installed(version, add_citus) as site:
            yield site

    @contextmanager
    def new_database(self):
        """Yield the cluster with a new database on each server, and a function that adds Citus."""
        url = urlsplit(self.url)._replace(path=f"/{self.prefix}").geturl()
        primaries = """
            SELECT nodename, nodeport FROM pg_dist_node
            WHERE noderole = 'primary' AND groupid > 0"""
        nodes = self.admin.execute(primaries).fetchall()
        servers = [{}, *({"host": host, "port": port} for host, port in nodes)]

        def add_citus():
            for server in servers:
                execute(url, "CREATE EXTENSION citus", **server)
            coordinator = "SELECT nodename, nodeport FROM pg_dist_node WHERE groupid = 0"
            for address in self.admin.execute(coordinator):
                later.admin.execute("SELECT citus_set_coordinator_host(%s, %s)", address)
            for address in nodes:
                later.admin.execute("SELECT citus_add_node(%s, %s)", address)

        with ExitStack() as stack:
            for server in servers:
                execute(self.url, f"CREATE DATABASE {self.prefix} TEMPLATE template0", **server)
                stack.callback(execute, self.url, f"DROP DATABASE {self.prefix} (FORCE)", **server)
            later = copy(self)  # All databases share the roles.
            later.url, later.admin = url, stack.enter_context(psycopg.connect(url, autocommit=True))
            later.admin.execute(f"GRANT CREATE ON DATABASE {self.prefix} TO {self.prefix}_owner")
            yield later, add_citus

    def close(self):
        database = self.admin.info.dbname
        self.admin.execute(f'REVOKE CREATE ON DATABASE "{database}" FROM {self.prefix}_owner')
        for role in ("owner", *KINDS):
            self.admin.execute(f"DROP ROLE {self.prefix}_{role}")
        self.admin.close()


class Site:
    """One installation in the cluster."""

    def __init__(self, cluster, schema, owner):
        self.cluster, self.schema, self.owner = cluster, schema, owner

    def url(self, role):
        return self.owner if role == "owner" else self.cluster.login(role)

    def open(self, role):
        return alkstore.open(self.url(role), schema=self.schema)

    def sql(self, statement, role="owner"):
        with psycopg.connect(self.url(role)) as connection:
            cursor = connection.execute(statement.replace("alkstore.", f"{self.schema}."))
            return cursor.fetchall() if cursor.description else []

    def command(self, capsys, role, line):
        options = ("--url", self.url(role), "--schema", self.schema)
        status, output, error = run(capsys, *options, *line.split())
        assert status == 0 or (line, error) == ("doctor", ""), (line, error)
        return output

    def burst(self, handlers, **options):
        with self.open("worker") as store:
            alkstore.Worker(store, handlers, burst=True, tenants=True, **options).run()

    def moved_tables(self):
        names = "SELECT logicalrelid::text FROM pg_dist_partition"
        tables = [name.partition(".") for (name,) in self.cluster.admin.execute(names)]
        return {table for schema, _, table in tables if schema == self.schema} - {"_two_phase"}


def open_cluster():
    return closing(Cluster(os.environ["ALKSTORE_CITUS_URL"]))
