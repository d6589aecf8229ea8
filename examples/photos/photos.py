"""A photo site's background work: a signup email, thumbnails, a nightly report and tracing.

    pip install '.[tasks]' opentelemetry-sdk pytest
    cd examples/photos
    python photos.py ada@example.com  # signs up a user
    alkstore worker photos:app --processes 2
    python -m pytest

With `--processes`, thumbnails use several cores, and a timeout or a cancellation stops one even
while it is running.
"""

import sqlite3
import sys
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from uuid import UUID, uuid4

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor

from alkstore.tasks import App, Daily
from alkstore.tasks.tracing import OpenTelemetry

DATABASE = "photos.db"

provider = TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(ConsoleSpanExporter()))  # use your own exporter
trace.set_tracer_provider(provider)

app = App(DATABASE)
app.use(OpenTelemetry())


@app.task(queue="emails", max_attempts=5, timeout_s=30)
def welcome(user_id: UUID, joined: datetime) -> None:
    with closing(connect()) as db:
        [(email,)] = db.execute("SELECT email FROM user WHERE id = ?", (user_id.hex,))
    print(f"Welcome, {email}! You joined on {joined:%Y-%m-%d}.")  # send the email here


@app.task(queue="images", timeout_s=60)
def thumbnail(photo: Path) -> None:
    photo.with_suffix(".small.pgm").write_bytes(shrink(photo.read_bytes()))


@app.task(schedule=Daily("03:00", "Europe/Berlin"))
def report() -> None:
    with closing(connect()) as db:
        [(users,)] = db.execute("SELECT count(*) FROM user")
    print("Users:", users)


def sign_up(email: str) -> None:
    user_id = uuid4()
    with closing(connect()) as db, db:  # the user and the job commit together
        db.execute("INSERT INTO user VALUES (?, ?)", (user_id.hex, email))
        welcome.using(tx=db).enqueue(user_id, datetime.now(UTC))


def upload(photo: Path) -> int:
    return thumbnail.enqueue(photo)


def cancel_upload(job_id: int) -> bool:
    return thumbnail.cancel(job_id)


def connect() -> sqlite3.Connection:
    db = sqlite3.connect(DATABASE)
    db.execute("CREATE TABLE IF NOT EXISTS user (id text PRIMARY KEY, email text NOT NULL)")
    return db


def shrink(image: bytes) -> bytes:
    """Halve a plain PGM image. A real application would use an imaging library."""
    _, width, height, white, *pixels = image.split()
    w, h = int(width), int(height)
    corners = (y * w + x for y in range(0, h - 1, 2) for x in range(0, w - 1, 2))
    small = (sum(int(pixels[i + step]) for step in (0, 1, w, w + 1)) // 4 for i in corners)
    return b"P2 %d %d %s\n" % (w // 2, h // 2, white) + b"".join(b"%d\n" % p for p in small)


if __name__ == "__main__":
    sign_up(sys.argv[1])
