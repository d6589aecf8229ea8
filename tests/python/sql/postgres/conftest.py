"""Servers where nobody else is at work: to tell what statements cost, and what is wrong."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.harness.server import Server
from tests.python.conftest import Databases
from tests.python.helpers.doctor import Patient
from tests.python.helpers.postgres_costs import Session, fresh_session


@pytest.fixture(scope="session")
def quiet_databases() -> Iterator[Databases]:
    """A transaction in any database of a server can keep dead rows in sight, and costs high.

    So does one whose commit is not written yet, as happens without synchronous_commit.
    """
    with Server(settings={"autovacuum": "off", "synchronous_commit": "on"}) as server:
        databases = Databases(server.url)
        yield databases
        databases.close()


@pytest.fixture
def session(quiet_databases: Databases) -> Iterator[Session]:
    with fresh_session(quiet_databases) as session:
        yield session


@pytest.fixture(scope="session")
def ward() -> Iterator[Server]:
    with Server(
        settings={"autovacuum_naptime": "2147483", "max_prepared_transactions": "9"}
    ) as server:
        yield server


@pytest.fixture
def patient(ward: Server) -> Iterator[Patient]:
    patient = Patient(ward)
    yield patient
    patient.close()
