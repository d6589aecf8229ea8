"""A database file that is mounted by itself, deleted or replaced, or not the file of a `tx`."""

import asyncio
import os
import shutil
import sqlite3
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import aiosqlite
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

import alkstore
from alkstore import InvalidOption, StoreClosed
from tests.python.helpers.shared_sqlite import connect, queued, rows

LONG_S = 600


@pytest.fixture
def file(tmp_path, sqlite_template):
    return Path(shutil.copyfile(sqlite_template, tmp_path / "jobs.db"))


def logged_about(file, caplog):
    return [message for message in caplog.messages if str(file) in message]


# -- containers -----------------------------------------------------------------------------------


def in_container(folder, mounts, program, status=0):
    """Run a program with mounts of its own, and return what it wrote to stderr."""
    unshare = ["unshare", "--map-root-user", "--mount", "sh", "-ec"]
    options = {"cwd": folder, "capture_output": True, "text": True, "timeout": 120}
    if not shutil.which("unshare") or subprocess.run([*unshare, mounts], **options).returncode:
        pytest.skip("needs unshare, and permission to mount in a user namespace")
    script = f'{mounts}\nexec "$0" -B -c "$1"'
    done = subprocess.run([*unshare, script, sys.executable, program], **options)
    assert done.returncode == status, done.stderr
    return done.stderr


DJANGO = """
import django
from django.conf import settings
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "link.db"}
settings.configure(DATABASES={"default": database})
django.setup()
from alkstore.django import store
store.queue("q").enqueue(1)
"""
PROGRAMS = {
    "store": "import alkstore\nalkstore.open('link.db').close()",
    "command": "from alkstore.cli import main\nexit(main(['stats', '--url', 'link.db']))",
    "django": DJANGO,
}


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_file_that_is_a_mount_point_is_refused(file, tmp_path, program):
    (tmp_path / "my app.db").touch()
    (tmp_path / "link.db").symlink_to("my app.db")
    log = in_container(tmp_path, "mount --bind jobs.db 'my app.db'", PROGRAMS[program], status=1)
    assert "my app.db is mounted as a single file" in log
    assert "mount its directory" in log


NO_TEMPORARY_DIRECTORY = """
mount --bind volume volume
for folder in /tmp /var/tmp /usr/tmp "$PWD"; do
  [ -d "$folder" ] || continue
  mount --rbind "$folder" "$folder"
  mount -o remount,bind,ro "$folder"
done
cd "$PWD"
unset TMPDIR SQLITE_TMPDIR
"""
LARGE_BATCH = """
import alkstore
alkstore.install("volume/app.db")
with alkstore.open("volume/app.db") as store:
    queue = store.queue("q")
    queue.enqueue_batch(["x" * 1000] * 300)
    jobs = queue.claim_batch("w", 300)
    assert queue.ack_batch(jobs) == 300
"""


def test_a_store_in_a_mounted_directory_needs_no_temporary_directory(tmp_path):
    (tmp_path / "volume").mkdir()
    assert "mount" not in in_container(tmp_path, NO_TEMPORARY_DIRECTORY, LARGE_BATCH)


# -- a deleted or replaced file -------------------------------------------------------------------


def delete(file):
    for each in file.parent.glob(f"{file.name}*"):
        each.unlink()


@pytest.mark.parametrize("is_busy", [False, True])
def test_a_worker_stops_when_its_file_is_deleted(file, is_busy):
    started, finish = threading.Event(), threading.Event()

    def handle(job):
        started.set()
        finish.wait(LONG_S if is_busy else 0)

    with ThreadPoolExecutor() as threads, alkstore.open(file) as store:
        store.queue("q").enqueue(1)
        worker = alkstore.Worker(store, {"q": handle}, concurrency=1, poll_s=LONG_S)
        running = threads.submit(worker.run)
        try:
            assert started.wait(60)
            delete(file)
            with pytest.raises(StoreClosed, match=r"jobs\.db was deleted"):
                running.result(60)
        finally:
            finish.set()
            worker.stop.set()


def test_a_waiting_consumer_stops_when_its_file_is_deleted(file):
    with ThreadPoolExecutor() as threads, alkstore.open(file) as store:
        queue = store.queue("q")
        queue.enqueue(1)
        jobs = queue.consume("w", poll_s=LONG_S)
        next(jobs).ack()
        waiting = threads.submit(next, jobs)
        delete(file)
        with pytest.raises(StoreClosed, match=r"jobs\.db was deleted"):
            waiting.result(60)


def test_a_store_leaves_the_file_that_replaced_its_own_alone(file, caplog):
    old = alkstore.open(file)
    old.queue("q").enqueue("old")
    delete(file)
    with alkstore.open(file) as new:
        new.queue("q").enqueue("new")
        for _ in range(2):
            with pytest.raises(StoreClosed, match=r"jobs\.db was replaced"):
                old.queue("q").enqueue("lost")
        old.close()
        assert queued(file) == ['"new"']
    assert len(logged_about(file, caplog)) == 1


def test_a_store_keeps_a_file_that_is_still_in_place(file, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("link.db").symlink_to(file)
    with (
        alkstore.open("link.db") as store,
        closing(connect(file)) as other,
        closing(connect(tmp_path / "backup.db")) as backup,
    ):
        queue = store.queue("q")
        queue.enqueue(1)
        other.backup(backup)
        os.chdir(tmp_path.parent)
        queue.enqueue(2)
        backup.backup(other)
        other.execute("VACUUM")
        queue.enqueue(3)
        (tmp_path / "link.db").unlink()  # as when a deployment removes an old release
        queue.enqueue(4)
    assert queued(file) == ["1", "3", "4"]


# -- a tx on another file -------------------------------------------------------------------------


def with_sqlite3(store, path):
    with closing(connect(path)) as tx:
        store.queue("q").enqueue(1, tx=tx)


def with_session(store, path):
    engine = sqlalchemy.create_engine(f"sqlite:///{path}", poolclass=sqlalchemy.NullPool)
    with Session(engine) as tx, tx.begin():
        store.queue("q").enqueue_batch([1], tx=tx)


async def with_aiosqlite(store, path):
    async with aiosqlite.connect(path, isolation_level=None) as tx:
        await store.queue("q").enqueue(1, tx=tx)


async def with_async_session(store, path):
    engine = create_async_engine(f"sqlite+aiosqlite:///{path}", poolclass=sqlalchemy.NullPool)
    async with AsyncSession(engine) as tx, tx.begin():
        await store.queue("q").enqueue_batch([1], tx=tx)


@pytest.fixture(params=[with_sqlite3, with_session, with_aiosqlite, with_async_session])
def enqueue_on(request, file):
    """Enqueue through one store of `file`, with a `tx` on each of the given paths."""

    async def run_async(paths):
        async with alkstore.open_async(file) as store:
            for path in paths:
                await request.param(store, path)

    def run(*paths):
        if request.param in (with_aiosqlite, with_async_session):
            asyncio.run(run_async(paths))
            return
        with alkstore.open(file) as store:
            for path in paths:
                request.param(store, path)

    return run


def test_a_tx_on_another_file_is_refused_with_both_paths(enqueue_on, file, tmp_path):
    other = tmp_path / "other.db"
    with pytest.raises(InvalidOption) as raised:
        enqueue_on(other)
    assert str(file) in str(raised.value)
    assert str(other) in str(raised.value)
    with closing(connect(other)) as connection:
        assert rows(connection, "SELECT name FROM sqlite_schema") == []


def test_a_tx_on_another_installation_is_refused_also_after_a_right_one(enqueue_on, file, tmp_path):
    other = shutil.copyfile(file, tmp_path / "other.db")
    for paths in ([other], [file, other]):
        with pytest.raises(InvalidOption, match=r"tx is connected to .*other\.db"):
            enqueue_on(*paths)
    assert (queued(file), queued(other)) == (["1"], [])


@pytest.mark.parametrize("in_memory", ["store", "tx", "store and tx"])
def test_a_tx_with_a_database_in_memory_is_told_that_it_needs_a_file(file, tmp_path, in_memory):
    target = ":memory:" if "store" in in_memory else file
    path = ":memory:" if "tx" in in_memory else tmp_path / "other.db"
    with alkstore.open(target) as store, pytest.raises(InvalidOption, match="tx needs a file"):
        with_session(store, path)


def test_the_sessions_of_one_engine_are_compared_once(file):
    engine = sqlalchemy.create_engine(f"sqlite:///{file}", poolclass=sqlalchemy.NullPool)
    statements = []
    sqlalchemy.event.listen(engine, "before_cursor_execute", lambda *a: statements.append(a[2]))
    with alkstore.open(file) as store:
        for _ in range(3):
            with Session(engine) as tx, tx.begin():
                store.queue("q").enqueue(1, tx=tx)
    assert [each.split()[0] for each in statements] == ["PRAGMA", "INSERT", "INSERT", "INSERT"]


def test_a_tx_may_reach_the_file_by_a_link_or_attach_it(file, tmp_path, caplog):
    (tmp_path / "link.db").symlink_to(file)
    with alkstore.open(file) as store:
        with_sqlite3(store, os.path.relpath(tmp_path / "link.db"))
    with alkstore.open(file) as store, closing(connect(tmp_path / "other.db")) as tx:
        tx.execute("ATTACH ? AS jobs", [str(file)])
        store.queue("q").enqueue(2, tx=tx)
    assert (queued(file), logged_about(file, caplog)) == (["1", "2"], [])


def test_a_dropped_view_is_not_blamed_on_the_tx(file):
    with alkstore.open(file) as store, closing(connect(file)) as tx:
        tx.execute("DROP VIEW alkstore_pause")
        with pytest.raises(sqlite3.OperationalError, match="no such table: alkstore_pause"):
            store.queue("q").pause(tx=tx)
