from news import create_app, welcome

import alkstore
from alkstore.testing import drain, enqueued


def test_a_subscriber_is_welcomed_once(alkstore_url, capsys):
    client = create_app(alkstore_url).test_client()
    for _ in range(2):
        assert client.post("/", data={"email": "ada@example.com"}).text == "Thank you!"
    with alkstore.open(alkstore_url) as store:
        assert enqueued(store, "emails") == [{"to": "ada@example.com"}]
        assert drain(store, {"emails": welcome}) == 1
    assert capsys.readouterr().out == "Sending welcome email to ada@example.com\n"
