"""A temporary Redis server, which is the broker of Celery and Dramatiq."""

import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.harness.server import free_port

# The log is flushed once a second. No snapshot or rewrite starts during a measurement.
CONFIGURATION = """\
bind 127.0.0.1
port {port}
unixsocket {folder}/socket
dir {folder}
logfile log
appendonly yes
appendfsync everysec
auto-aof-rewrite-percentage 0
save ""
"""


class Redis:
    """A server's numbered databases, by name."""

    def __init__(self, folder: Path, port: int) -> None:
        self._folder, self._port = folder, port
        self._numbers: dict[str, int] = {}

    def url(self, name: str) -> str:
        return f"redis://127.0.0.1:{self._port}/{self._numbers[name]}"

    def create(self, name: str, template: str | None = None) -> None:
        number = self._numbers.setdefault(name, len(self._numbers))
        self._call(number, "FLUSHDB")
        if template:
            source = self._numbers[template]
            for key in self._call(source, "KEYS", "*").split():
                self._call(source, "COPY", key, key, "DB", str(number))

    def _call(self, number: int, *command: str) -> str:
        client = ["redis-cli", "-e", "-s", str(self._folder / "socket"), "-n", str(number)]
        return subprocess.check_output([*client, *command], text=True)


@contextmanager
def temporary_redis() -> Iterator[Redis]:
    # Debian's redis-server package adds only a system service and a link to this file.
    program = shutil.which("redis-server") or shutil.which("redis-check-rdb")
    if not program:
        raise RuntimeError("Redis is not installed; on Debian, install redis-tools")
    with TemporaryDirectory() as name:
        folder, port = Path(name), free_port()
        (link := folder / "redis-server").symlink_to(program)
        (file := folder / "redis.conf").write_text(CONFIGURATION.format(port=port, folder=folder))
        # setpriv stops the server even if the benchmark is killed.
        with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", link, file]) as server:
            try:
                _wait_until_ready(server, folder / "log")
                yield Redis(folder, port)
            finally:
                server.kill()


def _wait_until_ready(server: subprocess.Popen[bytes], log: Path) -> None:
    """Read the log, because another program may have taken the port."""
    log.touch()
    deadline = time.monotonic() + 60
    while "ready to accept connections" not in (text := log.read_text()).lower():
        if server.poll() is not None or time.monotonic() > deadline:
            raise RuntimeError(f"Redis did not start: {text[-150:]}")
        time.sleep(0.02)
