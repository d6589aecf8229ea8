"""Nothing that was public in a kept release is removed, and SQL calls and views keep their shapes.

tests/releases/surface defines public.
"""

from __future__ import annotations

import re
import shutil
from functools import cache, partial

import pytest

import alkstore
from tests.harness import releases
from tests.harness.releases import ROOT
from tests.python.helpers.releases import IN_CI, tiered
from tests.python.helpers.sql_surface import FROZEN, sql_surface
from tests.releases.surface import package, python, removals, sql

pytestmark = pytest.mark.slow

# Findings that break no program, by release.
EXCEPTIONS = {
    # 0.2.0 renamed this parameter to `store`. Both keywords work, and so does the position.
    "0.1.0": ["python alkstore:Lock: calls is no longer at position 1"],
}


@pytest.fixture(scope="module")
def url(databases):
    name = databases.create()
    yield databases.url(name)
    databases.drop(name)


released = cache(package.of_release)


@pytest.fixture(scope="module")
def current():
    return package.of_checkout(ROOT, {path for each in IN_CI for path in released(each).paths})


@pytest.fixture(scope="module")
def current_sql(url):
    return sql_surface(url, alkstore.installer)


@pytest.mark.parametrize("version", tiered(releases.all_releases()))
def test_nothing_public_is_removed(version, url, current, current_sql):
    if version not in IN_CI:
        current = package.of_checkout(ROOT, released(version).paths)
    old_sql = sql_surface(url, lambda engine: releases.installer(version, engine))
    found = removals(released(version).surface | old_sql, current.surface | current_sql)
    assert found == EXCEPTIONS.get(version, [])


@pytest.fixture(scope="module")
def current_shapes(url):
    return sql_surface(url, alkstore.installer, sqlite_types=True)


@pytest.mark.parametrize("version", tiered(FROZEN))
def test_released_sql_shapes_are_unchanged(version, url, current_shapes):
    """If this fails, restore the call or view, and give the new shape a new name."""
    old = sql_surface(url, partial(releases.installer, version), sqlite_types=True)
    assert sql.shape_changes(old, current_shapes) == []


def test_every_import_in_the_documentation_is_checked(current):
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/*.py")]
    text = "\n".join(page.read_text(encoding="utf-8") for page in pages)
    imports = re.findall(r"from (alkstore[.\w]*) import (\w+(?:, \w+)*)", text)
    paths = {f"{module}:{name}" for module, names in imports for name in names.split(", ")}
    assert "alkstore.testing:drain" in paths
    assert {path for path in paths if f"python {path}" not in current.surface} == set()
    assert {path for path in python.DOCUMENTED if f"python {path}" not in current.surface} == set()


# -- The check itself -----------------------------------------------------------------------------

# Text to replace throughout a copy of the checkout, its replacement, and the expected finding.
REPLACEMENTS = [
    (
        '__all__ = ["Handler", ',
        "del Handler\n__all__ = [",
        "python alkstore.worker:Handler: removed",
    ),
    ("def claim_one(", "def claim_first(", "python alkstore:Queue.claim_one: removed"),
    ("self.prefetch =", "self.ahead =", "python alkstore:Worker.prefetch: removed"),
    ("    pruned: int", "    deleted: int", "python alkstore:Swept.pruned: removed"),
    ("    priority: int | None\n", "", "python alkstore:Queue.enqueue: priority removed"),
    ("prefetch: int = 100", "prefetch: int", "python alkstore:Worker: prefetch is now required"),
    (
        "sweep_s: Duration | None = None",
        "sweep_every=None",
        "python alkstore:Worker: sweep_s removed",
    ),
    (
        "def pause(self, *,",
        "def pause(self, *, reason,",
        "python alkstore:Queue.pause: reason is new and required",
    ),
    (
        "def cancel(self, job_id: int, *,",
        "def cancel(self, *, job_id: int,",
        "python alkstore:Queue.cancel: job_id is no longer at position 2",
    ),
    (
        "def get_job(self, job_id: int, *,",
        "def get_job(self, job_id: int, /, *,",
        "python alkstore:Queue.get_job: job_id removed",
    ),
    (
        "def acquire_lock(self, name: str, owner: str,",
        "def acquire_lock(self, owner: str, name: str,",
        "python alkstore:Store.acquire_lock: name is no longer at position 2",
    ),
    (
        "class LockHeld(AlkstoreError",
        "class LockHeld(Exception",
        "python alkstore:LockHeld as a subclass of AlkstoreError: removed",
    ),
    ('"move",', '"migrate",', "command alkstore move: removed"),
    ('"--listen"', '"--serve", dest="listen"', "command alkstore metrics: --listen removed"),
    ('"--concurrency"', '"--threads"', "command manage.py alkstore_worker: --concurrency removed"),
    ('"queue", nargs="*"', '"--queue"', "command manage.py alkstore_worker: argument 1 removed"),
    ('"--delay-s"', '"--in"', "command sqlite-utils alkstore enqueue: --delay-s removed"),
    ("entry-points.pytest11", "entry-points.other", "entry point alkstore in pytest11: removed"),
    ("\nmetrics = [", "\nprometheus = [", "extra metrics: removed"),
    ('"alkstore_findings"', '"alkstore_problems"', "metric alkstore_findings (gauge): removed"),
    ('Mount("/static"', 'Mount("/assets"', "route GET /static: removed"),
]


def copy_checkout(folder, replacements):
    for name in ("python", "sql"):
        shutil.copytree(ROOT / name, folder / name)
    shutil.copy(ROOT / "pyproject.toml", folder)
    for file in [folder / "pyproject.toml", *folder.rglob("*.py")]:
        before = text = file.read_text(encoding="utf-8")
        for old, new, *_ in replacements:
            text = text.replace(old, new)
        if text != before:
            file.write_text(text, encoding="utf-8")


def test_each_kind_of_removal_from_the_package_is_found(current, tmp_path):
    copy_checkout(tmp_path, [*REPLACEMENTS, ('    "RawJson",\n', "")])
    (tmp_path / "python/alkstore/types.py").unlink()
    with (tmp_path / "python/alkstore/__init__.py").open("a") as file:
        file.write("del RawJson\n")
    expected = {finding for *_, finding in REPLACEMENTS}
    expected |= {"python alkstore:RawJson: removed", "python alkstore.types:Job: removed"}
    found = removals(current.surface, package.of_checkout(tmp_path, current.paths).surface)
    assert expected - set(found) == set()


def test_an_internal_module_may_be_renamed(current, tmp_path):
    name = alkstore.RawJson.__module__.split(".")[-1]  # internal, but defines a public class
    copy_checkout(tmp_path, [(f".{name} import", ".renamed import")])
    for file in list(tmp_path.rglob(f"{name}.py")):
        file.rename(file.with_name("renamed.py"))
    assert removals(current.surface, package.of_checkout(tmp_path, current.paths).surface) == []


def test_each_kind_of_removal_from_the_schemas_is_found(url, current_sql):
    postgres = """
        DROP FUNCTION alkstore.mute, alkstore.pause, alkstore.resume, alkstore.next_due;
        CREATE FUNCTION alkstore.pause(name text) RETURNS boolean RETURN true;
        CREATE FUNCTION alkstore.resume(queue text, force int = 0) RETURNS boolean RETURN true;
        CREATE FUNCTION alkstore.next_due(queue text) RETURNS text RETURN '';
        ALTER TYPE alkstore.fired_schedule RENAME ATTRIBUTE boundary TO due;
        ALTER VIEW alkstore.locks RENAME COLUMN owner TO holder;
        ALTER VIEW alkstore.streams RENAME TO _streams;"""
    sqlite = """
        DROP VIEW alkstore_streams;
        DROP VIEW alkstore_pause;
        CREATE VIEW alkstore_pause(name) AS SELECT 1;"""
    assert removals(current_sql, sql_surface(url, alkstore.installer, postgres, sqlite)) == [
        "postgres function fire_schedules returning SETOF alkstore.fired_schedule: "
        "boundary timestamp with time zone removed",
        "postgres function mute returning boolean: removed",
        "postgres function mute: removed",
        "postgres function next_due returning timestamp with time zone: removed",
        "postgres function pause: name text is new and required",
        "postgres function pause: queue text removed",
        "postgres function trigger_run returning SETOF alkstore.fired_schedule: "
        "boundary timestamp with time zone removed",
        "postgres function trigger_schedule returning SETOF alkstore.fired_schedule: "
        "boundary timestamp with time zone removed",
        "postgres type fired_schedule: boundary timestamp with time zone removed",
        "postgres view locks: owner text removed",
        "postgres view streams: removed",
        "sqlite INSERT on alkstore_pause: removed",
        "sqlite alkstore_pause: queue removed",
        "sqlite alkstore_streams: removed",
    ]


# A small schema that the following tests change. It has one object of each kind.
POSTGRES_SAMPLE = """
    CREATE TYPE alkstore.a_type AS (x int, y int);
    CREATE VIEW alkstore.a_view AS SELECT 1 AS p, 2 AS q;
    CREATE FUNCTION alkstore.a_call(a int, b int = 0) RETURNS boolean RETURN true;
    CREATE FUNCTION alkstore.a_set() RETURNS SETOF alkstore.a_type
      LANGUAGE plpgsql AS 'BEGIN END';
    CREATE FUNCTION alkstore.a_table() RETURNS TABLE (c int, d int)
      LANGUAGE plpgsql AS 'BEGIN END';
    CREATE FUNCTION alkstore.a_row(OUT e int, OUT f int) LANGUAGE plpgsql AS 'BEGIN END';"""
SQLITE_SAMPLE = """
    CREATE TABLE alkstore_a_table (c INTEGER, d INTEGER);
    CREATE TABLE __alkstore_rows (x INTEGER, y INTEGER);
    CREATE VIEW alkstore_a_view AS SELECT x, y FROM __alkstore_rows;
    CREATE VIEW alkstore_a_call(a, b) AS SELECT NULL, NULL;
    CREATE TRIGGER __alkstore_a INSTEAD OF INSERT ON alkstore_a_call BEGIN SELECT 1; END;"""
OVERLOAD = "CREATE FUNCTION alkstore.a_call(a text) RETURNS boolean RETURN true; CREATE VIEW"

# By the item that must be reported: a text in the sample, and each of its replacements.
MUTATIONS = {
    "postgres function a_call": {
        "a int, b int = 0": [
            "a int, b int = 0, c int = 0",
            "a int",
            "b int, a int = 0",
            "a int, b bigint = 0",
            "a int, c int = 0",
            "a int, b int",
        ],
        "CREATE VIEW": [OVERLOAD],
        "alkstore.a_call": ["alkstore._a_call"],
    },
    "postgres function a_call returning boolean": {"boolean RETURN true": ["int RETURN 1"]},
    "postgres function a_set returning SETOF alkstore.a_type": {
        "SETOF alkstore.a_type": ["alkstore.a_type", "TABLE (x int, y int)"],
        "x int, y int": ["x int, y int, z int"],
    },
    "postgres function a_table returning SETOF record": {
        "c int, d int": ["c int, d int, z int", "c int", "d int, c int", "c int, d text"],
    },
    "postgres function a_row returning record": {
        "OUT e int, OUT f int": [
            "OUT e int, OUT f int, OUT z int",
            "OUT e int",
            "OUT f int, OUT e int",
            "OUT e int, OUT f text",
        ],
    },
    "postgres type a_type": {
        "x int, y int": ["x int, y int, z int", "x int", "y int, x int", "x int, y text"],
    },
    "postgres view a_view": {
        "1 AS p, 2 AS q": ["1 p, 2 q, 3 z", "1 p", "2 q, 1 p", "1 p, 2::bigint q"],
    },
    "sqlite alkstore_a_call": {
        "(a, b) AS SELECT NULL, NULL": [
            "(a, b, z) AS SELECT NULL, NULL, NULL",
            "(a) AS SELECT NULL",
            "(b, a) AS SELECT NULL, NULL",
        ],
    },
    "sqlite INSERT on alkstore_a_call": {"OF INSERT": ["OF DELETE"]},
    "sqlite alkstore_a_table": {
        "c INTEGER, d INTEGER": [
            "c INTEGER, d INTEGER, z",
            "c INTEGER",
            "d INTEGER, c INTEGER",
            "c INTEGER, d TEXT",
        ],
    },
    "sqlite alkstore_a_view": {
        "SELECT x, y": ["SELECT x, y, 1 AS z", "SELECT x", "SELECT y, x", "SELECT x, y + 0 AS y"],
        "y INTEGER": ["y TEXT"],
    },
}


def sample_shapes(url, old="", new=""):
    samples = {"postgres": "CREATE SCHEMA alkstore;" + POSTGRES_SAMPLE, "sqlite": SQLITE_SAMPLE}
    if old:
        engine = "postgres" if old in POSTGRES_SAMPLE else "sqlite"
        samples[engine] = samples[engine].replace(old, new)
    return sql_surface(url, samples.get, sqlite_types=True)


@pytest.mark.parametrize(
    ("item", "old", "new"),
    [
        (item, old, new)
        for item, mutations in MUTATIONS.items()
        for old, replacements in mutations.items()
        for new in replacements
    ],
)
def test_each_kind_of_shape_change_is_found(url, item, old, new):
    changes = sql.shape_changes(sample_shapes(url), sample_shapes(url, old, new))
    assert item in [change.partition(":")[0] for change in changes]


def test_new_and_private_names_do_not_change_a_shape(url, current_shapes):
    postgres = "ALTER TABLE alkstore._job ADD extra int;" + POSTGRES_SAMPLE
    sqlite = "ALTER TABLE __alkstore_rows ADD extra;"
    extended = sql_surface(url, alkstore.installer, postgres, SQLITE_SAMPLE + sqlite, True)
    assert {"postgres function a_call", "sqlite alkstore_a_call"} < extended.keys()
    assert sql.shape_changes(current_shapes, extended) == []


def test_an_overload_of_a_real_call_is_described(url, current_shapes):
    overload = "CREATE FUNCTION alkstore.pause(queue text, s int) RETURNS boolean RETURN true"
    changed = sql_surface(url, alkstore.installer, overload, sqlite_types=True)
    assert sql.shape_changes(current_shapes, changed)[0] == (
        "postgres function pause: (queue text (required)) became "
        "(queue text (required)) and (queue text (required), s integer (required))"
    )
