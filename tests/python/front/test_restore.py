"""[privileges] A router that was restored without privileges."""

import subprocess

import psycopg
import pytest

from tests.harness.front import rows


def test_a_viewer_can_only_read(pg_url, roles):
    schemas = ["--schema=alkstore", "--schema=alkstore_front"]
    dump = subprocess.check_output(["pg_dump", "--no-privileges", "--no-owner", *schemas, pg_url])
    roles.owner.execute("DROP SCHEMA alkstore, alkstore_front CASCADE")
    restore = ["psql", "-Xq", "-v", "ON_ERROR_STOP=1", pg_url]
    subprocess.run(restore, input=dump, check=True, stdout=subprocess.DEVNULL)
    [(job_id,)] = rows(pg_url, "SELECT alkstore.enqueue('q', '1')")

    viewer = roles.create("viewer")
    assert rows(viewer, "SELECT job_id FROM alkstore.jobs") == [(job_id,)]
    for schema in ("alkstore", "alkstore_front"):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            rows(viewer, f"SELECT {schema}.cancel('q', {job_id})")
