"""`manage.py alkstore` is the command line, on the project's database."""

import subprocess

import pytest

import alkstore
from tests.python.helpers.commands import run
from tests.python.helpers.django_example import database, manage, output, python
from tests.python.helpers.tiers import on_sqlite

__all__ = ["database", "manage", "python"]  # fixtures


@pytest.fixture
def managed(manage, monkeypatch, tmp_path):
    monkeypatch.setenv("ALKSTORE_URL", str(tmp_path / "other.db"))
    monkeypatch.setenv("COLUMNS", "80")

    def managed(*arguments):
        command = manage("alkstore", *arguments)
        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        return done.returncode, done.stdout, done.stderr

    return managed


@pytest.mark.sampled
def test_commands_have_the_same_output_and_exit_status(managed, database, capsys):
    assert managed("install")[0] == 0
    assert managed("enqueue", "--settings=settings", "--", "-q", "7") == (0, "1\n", "")
    for status, *arguments in (0, "get", "--json", "--", "-q", "1"), (3, "get", "q", "2"):
        result = managed(*arguments)
        assert result == tuple(run(capsys, "--url", database, *arguments))
        assert result[0] == status


@pytest.mark.slow
@on_sqlite
def test_what_cannot_work_names_its_alternative(managed):
    for advice, *arguments in (
        ("manage.py alkstore_worker", "worker"),
        ("without manage.py", "move", "a.db", "b.db"),
        ("without manage.py", "doctor", "--url", "a.db"),
        ("without manage.py", "doctor", "--schema", "other"),
        ("without manage.py", "install", "a.db"),
    ):
        status, _, error = managed(*arguments)
        assert (status, advice in error) == (2, True)
    assert "erase-tenant" in managed("--help")[1]


@pytest.mark.slow
@on_sqlite
def test_call_command_captures_the_output(manage, database):
    alkstore.open(database).close()
    program = (
        "import io; from django.core.management import call_command; text = io.StringIO(); "
        "call_command('alkstore', 'doctor', stdout=text); print(repr(text.getvalue()))"
    )
    assert "'all is well\\n'" in output(manage("shell", "-c", program))
