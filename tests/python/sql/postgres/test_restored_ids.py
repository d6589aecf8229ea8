"""[restored-ids] Real copies of a database. engines/postgres/test_standby.py has failovers."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

import psycopg
import pytest

import alkstore
from tests.harness.server import Server, unprivileged_user
from tests.python.helpers.postgres_upgrade import install_release

pytestmark = pytest.mark.slow

SKIPPED = range(100_000_000, 200_000_100)
ENQUEUE = "SELECT alkstore.enqueue('q', '1')"


def run(url, statement):
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = connection.execute(statement)
        return cursor.fetchone()[0] if cursor.description else None


def dump(url, *options):
    return subprocess.check_output(["pg_dump", "-d", url, *options])


def restore(script, url):
    psql = ["psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", url]
    subprocess.run(psql, input=script, check=True, stdout=subprocess.DEVNULL)


def test_a_late_ack_does_not_delete_a_job_of_the_restored_database(pg_url):
    run(pg_url, ENQUEUE)
    backup = dump(pg_url, "--clean")
    with alkstore.open(pg_url) as store:
        queue = store.queue("other")
        queue.enqueue("lost")
        lost = queue.claim_one("old")
        restore(backup, pg_url)  # the store's sessions stay open
        assert queue.enqueue("new") in SKIPPED
        new = queue.claim_one("new")
        assert (lost.ack(), new.ack()) == (False, True)


def test_two_restores_of_a_backup_continue_at_different_ids(pg_url):
    run(pg_url, ENQUEUE)
    backup, job_ids = dump(pg_url, "--clean"), set()
    for _ in range(2):
        restore(backup, pg_url)
        job_ids.add(run(pg_url, ENQUEUE))
    assert len(job_ids) == 2


def test_concurrent_producers_in_a_copy_skip_once(databases, pg_url):
    run(pg_url, ENQUEUE)
    copy, start = databases.create(pg_url.rpartition("/")[2]), Barrier(8)

    def enqueue(_):
        with psycopg.connect(databases.url(copy)) as connection:
            start.wait()
            return connection.execute(ENQUEUE).fetchone()[0]

    with ThreadPoolExecutor(8) as pool:
        job_ids = sorted(pool.map(enqueue, range(8)))
    databases.drop(copy)
    assert job_ids[0] in SKIPPED
    assert job_ids == [*range(job_ids[0], job_ids[0] + 8)]


def test_an_upgrade_skips_nothing_and_protects_the_next_backup(empty_pg_url):
    install_release("0.31.0", empty_pg_url, fill=False)
    assert run(empty_pg_url, ENQUEUE) == 1
    alkstore.install(empty_pg_url)
    backup = dump(empty_pg_url, "--clean")
    assert run(empty_pg_url, ENQUEUE) == 2
    restore(backup, empty_pg_url)
    assert run(empty_pg_url, ENQUEUE) in SKIPPED


def test_a_reader_that_is_ahead_of_a_restored_backup_gets_an_error(pg_url):
    with alkstore.open(pg_url) as store:
        stream = store.stream("s")
        stream.publish("before the backup")
        backup = dump(pg_url, "--clean")
        for _ in range(2):  # each restore skips, as a failover does
            restore(dump(pg_url, "--clean"), pg_url)
            stream.publish("lost")
        position = stream.last_offset()
        restore(backup, pg_url)
        assert stream.read_after(position) == []
        stream.publish("new")
        with pytest.raises(alkstore.InvalidOption, match=f"after is {position}, but no event"):
            stream.read_after(position)
        assert [event.payload for event in stream.read_after(0)] == ["before the backup", "new"]


@pytest.mark.parametrize("release", [None, "0.32.0"])
def test_a_server_from_a_base_backup_skips(release):
    with Server(settings={"synchronous_commit": "on"}) as server:
        if server.major < 15:
            pytest.skip("PostgreSQL 14 has no unlogged sequences")
        if release:
            install_release(release, server.url, fill=False)
        else:
            alkstore.install(server.url)
        assert run(server.url, ENQUEUE) == 1
        alkstore.install(server.url)
        assert run(server.url, ENQUEUE) == 2
        copy = server.folder / "copy"
        backup = [server.bin_dir / "pg_basebackup", "-d", server.url, "-D", copy, "-Nc", "fast"]
        subprocess.run(backup, check=True, cwd=server.folder, **unprivileged_user())
        server.stop()
        server.data = copy
        server.start()
        alkstore.install(server.url)  # must not take the copy for the original
        job_id = run(server.url, ENQUEUE)
        assert job_id in SKIPPED
        assert run(server.url, ENQUEUE) == job_id + 1


def test_a_restart_skips_only_if_the_server_refuses_a_function():
    with Server(settings={"synchronous_commit": "on"}) as server:

        def enqueue_after_restart():
            server.stop()
            server.start()
            return run(url, ENQUEUE)

        server.psql("CREATE ROLE owner LOGIN; CREATE DATABASE app OWNER owner")
        url = server.database_url("app").replace("postgres@", "owner@")
        alkstore.install(url)
        assert [run(url, ENQUEUE), enqueue_after_restart()] == [1, 2]
        for function in ("pg_control_system", "pg_walfile_name"):
            server.psql(f"REVOKE ALL ON FUNCTION {function} FROM PUBLIC", database="app")
            job_id = run(url, ENQUEUE)
            assert run(url, ENQUEUE) == job_id + 1
            assert enqueue_after_restart() - job_id in SKIPPED
            server.psql(f"GRANT ALL ON FUNCTION {function} TO PUBLIC", database="app")
