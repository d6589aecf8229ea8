"""Runs a PostgreSQL primary with a streaming standby, both copied from a stopped server."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

import alkstore
from tests.harness.server import Server
from tests.python.helpers.waiting import until

# Other test servers have no database of this name. One of them may reuse the port of a crashed
# primary, and clients must then fail to connect to it.
DATABASE = "replicated"


@contextmanager
def original(*, durable: bool = False) -> Iterator[Server]:
    """Yield a stopped server with alkstore installed, for `paired` to copy."""
    with Server(durable=durable, settings={"synchronous_commit": "on"}) as server:
        server.psql(f"CREATE DATABASE {DATABASE}")
        alkstore.install(server.database_url(DATABASE))
        server.stop()
        yield server


class Copy(Server):
    """A server that starts from a copy of a stopped server's data directory."""

    def __init__(self, of: Server, **settings: str) -> None:
        super().__init__(of.major, durable=of.durable)
        self.settings = of.settings | settings
        self.bin_dir, self._user, self._of = of.bin_dir, of._user, of

    @property
    def url(self) -> str:
        return self.database_url(DATABASE)

    def sql(self, text: str) -> str:
        return self.psql(text, database=DATABASE)

    def _prepare(self) -> None:
        self.data = self.folder / "data"
        if self._user:
            os.chown(self.folder, self._user["user"], self._user["group"])
        subprocess.run(["cp", "-a", self._of.data, self.data], check=True)
        if "primary_conninfo" in self.settings:
            subprocess.run(["touch", self.data / "standby.signal"], check=True, **self._user)


class Pair(NamedTuple):
    primary: Copy
    standby: Copy

    @property
    def url(self) -> str:
        """A multi-host URL that connects to whichever server accepts writes."""
        hosts = ",".join(f"127.0.0.1:{server.port}" for server in self)
        return f"postgresql://postgres@{hosts}/{DATABASE}?target_session_attrs=read-write"

    def catch_up(self) -> None:
        """Wait until the standby has replayed every committed transaction."""
        end = self.primary.sql("SELECT pg_current_wal_flush_lsn()")
        until(lambda: self.standby.sql(f"SELECT pg_last_wal_replay_lsn() >= '{end}'") == "t")

    def fall_behind(self) -> None:
        """Let the standby catch up, then stop replication."""
        self.catch_up()
        self.standby.sql("ALTER SYSTEM SET primary_conninfo = ''; SELECT pg_reload_conf()")
        until(lambda: not self.primary.sql("SELECT pid FROM pg_stat_replication"))

    def crash(self) -> None:
        self.primary.stop("immediate")

    def promote(self) -> None:
        self.standby._pg_ctl("promote")


@contextmanager
def paired(of: Server, *, synchronous: bool) -> Iterator[Pair]:
    with Copy(of, synchronous_standby_names="*" if synchronous else "") as primary:
        source = f"host=127.0.0.1 port={primary.port} user=postgres"
        # A promotion may wait for wal_retrieve_retry_interval, which defaults to 5 seconds.
        with Copy(of, primary_conninfo=source, wal_retrieve_retry_interval="100ms") as standby:
            until(lambda: primary.sql("SELECT state FROM pg_stat_replication") == "streaming")
            yield Pair(primary, standby)
