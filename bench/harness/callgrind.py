"""Counts CPU instructions with callgrind, so that the machine's load does not affect a result."""

import json
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.harness.server import Server, unprivileged_user

# callgrind counts the statements between two marks. PostgreSQL has the function, and the SQLite
# client below calls another one instead.
MARK = "SELECT pg_backend_pid()"

_SQLITE_CLIENT = f"""
import json, sqlite3, sys
connection = sqlite3.connect(sys.argv[1], isolation_level=None)
for sql, *values in json.load(sys.stdin):
    connection.total_changes if sql == {MARK!r} else connection.execute(sql, values).fetchall()
"""


def postgres(server: Server, database: str, script: Sequence[str]) -> list[float]:
    """Return the thousands of instructions between each pair of marks. Stop the server first."""
    out = server.folder / database
    valgrind = ["valgrind", "--tool=callgrind", "--dump-before=pg_backend_pid"]
    backend = [server.bin_dir / "postgres", "--single", "-D", server.data, database]
    done = subprocess.run(
        [*valgrind, f"--callgrind-out-file={out}", *backend],
        input="\n".join([MARK, *script]),
        text=True,
        capture_output=True,
        cwd=server.folder,
        **unprivileged_user(),
    )
    if "ERROR" in done.stderr:
        raise SystemExit(done.stderr)
    return [_thousands(out, dump) for dump in range(3, script.count(MARK) + 2, 2)]


def sqlite(file: str, script: Sequence[Sequence[object]]) -> list[float]:
    """The same for SQLite, without preparing. Each statement is followed by its values."""
    valgrind = ["valgrind", "--tool=callgrind", "--toggle-collect=sqlite3_step"]
    with TemporaryDirectory() as folder:
        out = Path(folder, "counts")
        valgrind += ["--dump-before=sqlite3_total_changes", f"--callgrind-out-file={out}"]
        done = subprocess.run(
            [*valgrind, sys.executable, "-S", "-c", _SQLITE_CLIENT, file],
            input=json.dumps(script),
            text=True,
            capture_output=True,
        )
        if done.returncode:
            raise SystemExit(done.stderr)
        marks = sum(sql == MARK for sql, *_ in script)
        return [_thousands(out, dump) for dump in range(2, marks + 1, 2)]


def _thousands(out: Path, dump: int) -> float:
    _, _, total = Path(f"{out}.{dump}").read_text().partition("\ntotals: ")
    return int(total.split()[0]) / 1000
