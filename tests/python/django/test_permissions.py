"""The dashboard's permissions and request bridge; the cases are in permission_cases.py."""

import json
import sys
from pathlib import Path

import pytest
from psycopg.conninfo import conninfo_to_dict

from tests.harness.pythons import ROOT
from tests.python.helpers.case_files import run_cases
from tests.python.helpers.django_example import database

__all__ = ["database"]  # fixtures


def run_script(database, *arguments):
    if "://" in database:
        options = conninfo_to_dict(database)
        settings = {"ENGINE": "postgresql", "NAME": options.pop("dbname"), "OPTIONS": options}
    else:
        options = {"transaction_mode": "IMMEDIATE"}
        settings = {"ENGINE": "sqlite3", "NAME": database, "OPTIONS": options}
    settings["ENGINE"] = f"django.db.backends.{settings['ENGINE']}"
    script = Path(__file__).with_name("permission_cases.py")
    command = [sys.executable, script, json.dumps(settings), *arguments]
    assert "all cases passed\n" in run_cases(["env", f"PYTHONPATH={ROOT / 'python'}", *command])


@pytest.mark.parametrize(
    "engine", [pytest.param("sqlite", marks=pytest.mark.slow), "postgres"], indirect=True
)
def test_the_dashboard_enforces_permissions(database, engine):
    # On SQLite, alkstore is in a second database, whose write lock ATOMIC_REQUESTS would hold.
    run_script(database, "jobs" if engine == "sqlite" else "default", "with auth")


@pytest.mark.parametrize("engine", ["sqlite"])
def test_a_project_without_auth(database):
    run_script(database, "default", "without auth")
