"""Fixtures with dedicated PostgreSQL servers, for tests of query costs and of the doctor."""

from collections.abc import Iterator

import pytest

from tests.harness.server import Server
from tests.python.conftest import Databases
from tests.python.helpers.doctor import DoctorDatabase
from tests.python.helpers.postgres_costs import Session, fresh_session


@pytest.fixture(scope="session")
def quiet_databases() -> Iterator[Databases]:
    """Databases on a server with no other activity, so that costs are reproducible.

    An open transaction in any database can keep dead rows visible, which raises costs. So can a
    commit that is not yet flushed, which is why synchronous_commit is on.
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
def doctor_server() -> Iterator[Server]:
    """A dedicated server, so that other tests cause no findings."""
    with Server(
        settings={"autovacuum_naptime": "2147483", "max_prepared_transactions": "9"}
    ) as server:
        yield server


@pytest.fixture
def doctor_db(doctor_server: Server) -> Iterator[DoctorDatabase]:
    doctor_db = DoctorDatabase(doctor_server)
    yield doctor_db
    doctor_db.close()
