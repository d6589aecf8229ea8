"""A newsletter signup form with Flask and SQLite.

Subscribing commits the subscriber and a welcome email job in one transaction.

    pip install . flask gunicorn honcho pytest
    cd examples/flask
    honcho start  # runs the web server on http://localhost:5000 and a worker (see Procfile)
    python -m pytest
"""

from flask import Flask, request

import alkstore

FORM = "<form method=post><input name=email type=email required> <button>Subscribe</button></form>"


def create_app(database: str = "news.db") -> Flask:
    app = Flask(__name__)
    store = alkstore.open(database)  # thread-safe; installs alkstore on first use
    with store.transaction() as tx:
        tx.connection.execute("CREATE TABLE IF NOT EXISTS subscriber (email text PRIMARY KEY)")

    @app.get("/")
    def form() -> str:
        return FORM

    @app.post("/")
    def subscribe() -> str:
        email = request.form["email"]
        with store.transaction() as tx:
            cursor = tx.connection.execute(
                "INSERT INTO subscriber VALUES (?) ON CONFLICT DO NOTHING", (email,)
            )
            if cursor.rowcount == 1:  # a new subscriber
                store.queue("emails").enqueue({"to": email}, tx=tx)
        return "Thank you!"

    return app


def welcome(job: alkstore.JobHandle) -> None:
    print("Sending welcome email to", job.payload["to"], flush=True)  # send the email here


if __name__ == "__main__":
    with alkstore.open("news.db") as store:
        stop = alkstore.StopToken.on_signals()
        alkstore.Worker(store, {"emails": welcome}, concurrency=10, stop=stop).run()
