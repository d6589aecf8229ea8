import pytest
from news import create_app, tasks, welcome

from alkstore.testing import drain, enqueued, use_database


@pytest.fixture
def client(alkstore_url):
    with use_database(tasks, alkstore_url):
        yield create_app().test_client()


def test_a_subscriber_is_welcomed_once(client, capsys):
    for _ in range(2):
        assert client.post("/", data={"email": "ada@example.com"}).text == "Thank you!"
    assert enqueued(welcome) == [{"email": "ada@example.com"}]
    assert drain(tasks) == 1
    assert capsys.readouterr().out == "Sending welcome email to ada@example.com\n"
