"""Transactions and lost connections with Django; the cases are in connection_cases.py."""

from __future__ import annotations

from tests.python.django.test_django import database, manage, output, python

__all__ = ["database", "manage", "python"]  # fixtures


def test_the_store_on_django_s_connection(manage):
    program = "import connection_cases; connection_cases.run()"
    assert "all cases passed" in output(manage("shell", "--command", program))
