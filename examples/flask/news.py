"""A newsletter signup form with Flask and SQLite.

Subscribing commits the subscriber and a welcome email job in one transaction.

    pip install '.[tasks]' flask gunicorn honcho pytest
    cd examples/flask
    honcho start  # runs the web server on http://localhost:5000 and a worker (see Procfile)
    python -m pytest
"""

from flask import Flask, request

from alkstore.tasks import App

FORM = "<form method=post><input name=email type=email required> <button>Subscribe</button></form>"

tasks = App("news.db")  # connects and installs alkstore at first use


@tasks.task(queue="emails", max_attempts=5, timeout_s=30)
def welcome(email: str) -> None:
    print("Sending welcome email to", email)  # send the email here


def create_app() -> Flask:
    app = Flask(__name__)
    with tasks.store.transaction() as tx:
        tx.connection.execute("CREATE TABLE IF NOT EXISTS subscriber (email text PRIMARY KEY)")

    @app.get("/")
    def form() -> str:
        return FORM

    @app.post("/")
    def subscribe() -> str:
        email = request.form["email"]
        with tasks.store.transaction() as tx:
            cursor = tx.connection.execute(
                "INSERT INTO subscriber VALUES (?) ON CONFLICT DO NOTHING", (email,)
            )
            if cursor.rowcount == 1:  # a new subscriber
                welcome.using(tx=tx).enqueue(email)
        return "Thank you!"

    return app
