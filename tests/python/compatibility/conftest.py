import pytest


@pytest.fixture
def empty_target(engine: str, request: pytest.FixtureRequest) -> str:
    """A database without alkstore."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "empty_pg_url"))
