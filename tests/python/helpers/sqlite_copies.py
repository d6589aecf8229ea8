"""Makes new SQLite databases start as copies of a template, at a fifth of the installer's cost."""

import os
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from unittest.mock import patch

from alkstore._engines.sqlite import engine


@contextmanager
def copying(template: Path) -> Iterator[None]:
    """Copy the template when a store in this process opens ":memory:" or a missing file.

    The store still inspects the copy. Existing files are not affected.
    """
    open_session, connected = engine.SqliteSession._open, engine.connected

    def open_file(session: engine.SqliteSession) -> sqlite3.Connection:
        if os.path.isabs(session.path) and not os.path.exists(session.path):
            # Linking is atomic, and fails if another process has created the file meanwhile.
            # For an invalid path, the store raises its own error.
            with suppress(OSError, ValueError), tempfile.TemporaryDirectory() as folder:
                copy = Path(folder, "copy")
                copy.write_bytes(template.read_bytes())
                os.link(copy, session.path)
        return open_session(session)

    @contextmanager
    def open_memory(path: str, *args: object, **kwargs: object) -> Iterator[sqlite3.Connection]:
        with connected(path, *args, **kwargs) as connection:
            if path == ":memory:":
                uri = f"{template.as_uri()}?immutable=1"
                with closing(sqlite3.Connection(uri, uri=True)) as source:
                    source.backup(connection)
            yield connection

    with (
        patch.object(engine.SqliteSession, "_open", open_file),
        patch.object(engine, "connected", open_memory),
    ):
        yield
