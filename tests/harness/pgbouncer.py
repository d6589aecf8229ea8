"""A context manager that runs a temporary PgBouncer in front of a PostgreSQL server.

The pool uses its server connections round-robin, so a test fails promptly if a client relies on
session state or leaks it to another client. With `round_robin=False`, the pool reuses the
most recently used connection. With `password`, clients must log in as postgres with that password.
"""

import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from tests.harness.server import free_port, unprivileged_user

CONFIGURATION = """\
[databases]
* = host=127.0.0.1 port={server_port} user=postgres

[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = {auth_type}
auth_file = {folder}/users
admin_users = postgres
ignore_startup_parameters = {ignored_parameter}
pool_mode = {pool_mode}
default_pool_size = {pool_size}
min_pool_size = 4
server_round_robin = {round_robin:d}
logfile = {folder}/log
pidfile = {folder}/pid
"""
PREPARED = "max_prepared_statements = 100\n"


def program() -> str | None:
    folders = [*os.get_exec_path(), "/usr/sbin", "/usr/local/sbin"]
    return shutil.which("pgbouncer", path=os.pathsep.join(folders))


def supports_prepared_statements() -> bool:
    """Return True if PgBouncer supports prepared statements, which were added in 1.21."""
    text = subprocess.check_output([str(program()), "--version"], text=True)
    found = re.search(r"PgBouncer (\d+)\.(\d+)", text)
    return found is not None and (int(found[1]), int(found[2])) >= (1, 21)


class PgBouncer:
    def __init__(
        self,
        server_port: int,
        pool_mode: str = "transaction",
        *,
        round_robin: bool = True,
        pool_size: int | None = None,
        password: str | None = None,
        ignored_parameter: str = "",
    ) -> None:
        self.server_port = server_port
        self.pool_mode = pool_mode
        self.round_robin = round_robin
        self.password = password
        self.ignored_parameter = ignored_parameter
        # In session mode, each client holds a server connection until it disconnects.
        self.pool_size = pool_size or (20 if pool_mode == "session" else 4)

    def url(self, database: str) -> str:
        return f"postgresql://postgres@127.0.0.1:{self.port}/{database}"

    def __enter__(self) -> PgBouncer:
        self.port = free_port()
        self._folder = Path(tempfile.mkdtemp(prefix="alkstore-pgbouncer-"))
        user = unprivileged_user()  # PgBouncer refuses to run as root
        if user:
            shutil.chown(self._folder, user["user"], user["group"])
        text = CONFIGURATION.format(
            server_port=self.server_port,
            port=self.port,
            pool_mode=self.pool_mode,
            pool_size=self.pool_size,
            round_robin=self.round_robin,
            folder=self._folder,
            ignored_parameter=self.ignored_parameter,
            auth_type="scram-sha-256" if self.password else "any",
        )
        users = self._folder / "users"
        users.write_text(f'"postgres" "{self.password or ""}"\n')
        users.chmod(0o644)
        if supports_prepared_statements():
            text += PREPARED
        ini = self._folder / "pgbouncer.ini"
        ini.write_text(text)
        ini.chmod(0o644)
        self._process = subprocess.Popen(
            [str(program()), "-q", str(ini)], stdin=subprocess.DEVNULL, cwd=self._folder, **user
        )
        try:
            self._wait_until_listening()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
        shutil.rmtree(self._folder)

    def _wait_until_listening(self) -> None:
        deadline = time.monotonic() + 60
        while True:
            try:
                return socket.create_connection(("127.0.0.1", self.port)).close()
            except ConnectionRefusedError:
                if self._process.poll() is not None or time.monotonic() > deadline:
                    log = self._folder / "log"
                    log_text = log.read_text() if log.exists() else ""
                    raise RuntimeError(f"PgBouncer did not start: {log_text}") from None
                time.sleep(0.02)
