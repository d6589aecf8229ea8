"""Transactions and lost connections with Django; the cases are in connection_cases.py."""

from __future__ import annotations

import pytest

from tests.python.helpers.django_example import database, manage, output, python

__all__ = ["database", "manage", "python"]  # fixtures


def test_the_store_runs_on_the_django_connection(manage):
    program = "import connection_cases; connection_cases.run()"
    assert "all cases passed" in output(manage("shell", "--command", program))


@pytest.fixture
def run_cases(python, manage, monkeypatch, tmp_path):
    """Runs test modules of the project in two_databases/. `manage` sets the environment."""
    (tmp_path / "login").touch()
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "two_databases.settings")
    monkeypatch.setenv("LOGIN_FILE", str(tmp_path / "login"))

    def run(*modules):
        labels = [f"two_databases.{module}" for module in modules]
        command = [python, "-m", "django", "test", "--noinput", *labels]
        assert "\nOK" in output(command)

    return run


@pytest.mark.slow
def test_alkstore_works_in_a_second_database(run_cases):
    run_cases("store_cases", "connections_cases")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("python", "engine", "alias"),
    [("here", "sqlite", "mirror"), ("here", "postgres", "same")],
    indirect=["python"],
)
def test_two_aliases_can_share_a_test_database(run_cases, monkeypatch, alias):
    monkeypatch.setenv("ALKSTORE_ALIAS", alias)
    run_cases("shared_cases")
