"""A store refuses a file that a second copy of SQLite has open in the process."""

import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from math import inf
from pathlib import Path

import apsw
import pytest
import sqlite_utils

import alkstore
from alkstore._engines.sqlite import libraries
from tests.python.helpers.platforms import needs_linux

pytestmark = pytest.mark.skipif(not apsw.using_amalgamation, reason="apsw uses the same library")

ADVICE = r"uninstall pysqlite3.*sqlite_utils\.Database\(sqlite3\.connect\(path\)\)"
WRITE = "INSERT INTO business DEFAULT VALUES"
PAUSE_FACTOR = libraries._PAUSE_FACTOR


@pytest.fixture(autouse=True)
def first_search(monkeypatch):
    """Makes a search due, and closes the refused connections after the test."""
    monkeypatch.setattr(libraries, "_paid_until", 0.0)
    monkeypatch.setattr(libraries, "_PAUSE_FACTOR", 0)
    monkeypatch.setattr(libraries, "_checked_modules", 0)
    yield
    while libraries.kept_open:
        libraries.kept_open.popitem()[1].close()


@pytest.fixture
def searches(monkeypatch):
    found, count_copies = [], libraries._count_copies
    monkeypatch.setattr(libraries, "_count_copies", lambda p: found.append(p) or count_copies(p))
    return found


def refused():
    return pytest.raises(alkstore.InvalidOption, match=f"a second SQLite library.*{ADVICE}")


def with_apsw(path: Path) -> closing[apsw.Connection]:
    connection = apsw.Connection(str(path))
    connection.pragma("journal_mode", "wal")
    connection.execute(WRITE)
    return closing(connection)


def count_in_other_process(path: Path, table: str) -> int:
    code = (
        "import sqlite3, sys; print(*sqlite3.connect(sys.argv[1]).execute(sys.argv[2]).fetchone())"
    )
    sql = f"SELECT count(*) FROM {table}"
    return int(subprocess.check_output([sys.executable, "-I", "-S", "-c", code, path, sql]))


def test_calls_are_refused_from_the_time_that_a_second_library_opens_the_file(business):
    with alkstore.open(business) as store:
        queue = store.queue("q")
        queue.enqueue(1)
        with with_apsw(business):
            with refused():
                queue.enqueue(2)
            with refused(), store.transaction():
                pass
        with refused():
            queue.enqueue(3)
    assert count_in_other_process(business, "alkstore_jobs") == 1


@pytest.mark.parametrize("connect", [alkstore.open, alkstore.install])
def test_a_refused_opening_keeps_the_other_librarys_commits(business, connect):
    link = business.with_name("link.db")
    link.symlink_to(business)
    with with_apsw(business) as other:
        descriptors = []
        for path in (link, business, business, business):
            with refused():
                connect(path)
            descriptors.append(len(os.listdir("/dev/fd")))
        other.execute(WRITE)
        assert count_in_other_process(business, "business") == 2
    assert descriptors[-1] <= descriptors[1]


def test_closing_a_store_keeps_the_other_librarys_commits(business):
    store = alkstore.open(business)
    with with_apsw(business) as other:
        store.close()
        other.execute(WRITE)
        assert count_in_other_process(business, "business") == 2


@needs_linux("the holder of the write lock")
def test_a_call_during_the_other_librarys_write_is_refused_between_searches(business, searches):
    with alkstore.open(business) as store:
        libraries._paid_until = inf
        searches.clear()
        store.queue("q").enqueue(1)
        assert searches == []
        with with_apsw(business) as other, other:
            other.execute(WRITE)
            with refused():
                store.queue("q").enqueue(2)


def test_searches_take_a_hundredth_of_the_time(business, searches, monkeypatch):
    """The clock advances by 1 ms for each call, and for each search."""
    monkeypatch.setattr(libraries, "_PAUSE_FACTOR", PAUSE_FACTOR)
    monkeypatch.setattr(libraries, "monotonic", lambda: 1 + (calls + len(searches)) / 1000)
    libraries._paid_until = calls = 0
    with alkstore.open(business) as store:
        while (calls := calls + 1) < 950:
            store.queue("q").get_job(1)
        assert len(searches) == 5 + 10  # the credit, and then one in every 100 ms


@pytest.mark.parametrize("module", ["apsw", "pysqlite3.dbapi2"])  # the second remains after a swap
def test_nothing_is_searched_until_a_second_library_is_imported(
    business, searches, monkeypatch, module
):
    for name in libraries.OTHER_LIBRARIES:
        monkeypatch.delitem(sys.modules, name, raising=False)
    with alkstore.open(business) as store:
        store.queue("q").enqueue(1)
        assert searches == []
        monkeypatch.setitem(sys.modules, module, apsw)  # a late import
        store.queue("q").enqueue(2)
        assert len(searches) == 1


SWAPPED = """
import sqlite3, sys, types, alkstore

sys.modules["sqlite3"] = types.ModuleType("pysqlite3")  # any use of it fails
import alkstore.cli.main, alkstore.tasks, alkstore.web.application

app = alkstore.tasks.App(sys.argv[1], name="shop")
app.task(lambda: print("has run"), name="greet").enqueue()
app.worker(burst=True, recovery=False).run()
alkstore.cli.errors.sqlite3.Error, alkstore.web.application.sqlite3.Error
"""


def test_a_store_keeps_its_library_after_a_swap(business):
    assert subprocess.check_output([sys.executable, "-c", SWAPPED, business]) == b"has run\n"


def test_a_second_library_may_use_another_file_or_this_one_in_turn(business, tmp_path):
    with closing(apsw.Connection(str(tmp_path / "other.db"))) as other:
        other.execute("PRAGMA journal_mode = wal; CREATE TABLE t (x)").fetchall()
        for number in (1, 2):
            with with_apsw(business):
                pass
            with alkstore.open(business) as store, alkstore.open(business):
                assert store.queue("q").enqueue(None) == number


def test_the_error_for_a_second_librarys_tx_has_advice_that_works(business):
    with alkstore.open(business) as store:
        with closing(apsw.Connection("")) as other, pytest.raises(TypeError, match=ADVICE):
            store.queue("q").enqueue(1, tx=other)
        db = sqlite_utils.Database(sqlite3.connect(business))
        with closing(db), db.atomic():
            db.execute(WRITE)
            store.queue("q").enqueue(1, tx=db.conn)
    assert count_in_other_process(business, "alkstore_jobs") == 1


def test_a_file_that_is_reopened_during_a_search_has_one_library(business, monkeypatch):
    """As if other threads closed the last connection, and opened one with a higher descriptor."""
    shm = business.with_name(f"{business.name}-shm")
    with shm.open("w+b") as first, open(os.devnull, "r+b") as second:
        seen, file_id = [], libraries.file_id

        def reopening(file):
            found = file_id(file)
            if file == first.fileno() and not seen:
                seen.append(os.dup(second.fileno()))
                os.dup2(file, second.fileno())
                os.dup2(seen[0], file)
                os.close(seen[0])
            return found

        monkeypatch.setattr(libraries, "file_id", reopening)
        assert libraries._count_copies(str(business)) == 1
        assert seen


def test_a_closed_store_is_not_searched_again(business, searches):
    with alkstore.open(business) as store, store.transaction() as tx:
        connection = tx.connection
    searches.clear()
    connection.close()  # as the garbage collector does
    assert searches == []
