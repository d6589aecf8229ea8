import subprocess
import sys
from pathlib import Path

import photos
import pytest

from alkstore.testing import drain, enqueued


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # each test gets its own photos.db
    yield
    photos.app.close()


@pytest.fixture
def photo():
    Path("cat.pgm").write_text("P2 4 2 255  0 0 10 20  0 0 30 40")
    return Path("cat.pgm")


def test_a_new_user_is_welcomed_and_counted(capsys):
    photos.sign_up("ada@example.com")
    [call] = enqueued(photos.welcome)
    assert drain(photos.app) == 1
    photos.report()
    assert capsys.readouterr().out.splitlines() == [
        f"Welcome, ada@example.com! You joined on {call['joined']:%Y-%m-%d}.",
        "Users: 1",
    ]


def test_a_cancelled_upload_gets_no_thumbnail(photo):
    assert photos.cancel_upload(photos.upload(photo))
    assert drain(photos.app) == 0


def test_a_worker_process_makes_the_thumbnail_in_the_trace_of_the_upload(photo, monkeypatch):
    with photos.provider.get_tracer("test").start_as_current_span("upload") as span:
        photos.upload(photo)
    monkeypatch.setenv("PYTHONPATH", str(Path(photos.__file__).parent))
    command = [sys.executable, "-m", "alkstore", "worker", "photos:app", "--processes=1", "--burst"]
    spans = subprocess.check_output(command, text=True)
    assert Path("cat.small.pgm").read_text() == "P2 2 1 255\n0\n25\n"
    assert f"{span.get_span_context().trace_id:032x}" in spans
