"""Private PostgreSQL servers that have the files of the extension."""

import os
import subprocess
from contextlib import contextmanager
from pathlib import Path

from alkstore._ops.installation.artifacts import extension_files
from tests.harness import releases
from tests.harness.server import Server


def extension_folder(server):
    share = subprocess.check_output([server.bin_dir / "pg_config", "--sharedir"], text=True)
    return Path(share.strip(), "extension")


@contextmanager
def extension_server(major):
    with Server(major, own_files=True) as server:
        folder = extension_folder(server)
        for name, text in extension_files().items():
            (folder / name).write_text(text)
        yield server


def add_release(server, version, updates=None):
    """Add the script that creates a release, or that updates the release `updates` to it."""
    # The wheel of 0.1.0 does not include the extension's script.
    source = releases.unpacked("0.2.0" if version == "0.1.0" else version)
    frame = (source / "alkstore/sql/postgres/extension.sql").read_text()
    installer = releases.installer(version, "postgres")
    script = frame.replace("{version}", version)
    script = script.replace("-- {installer}\n", installer[installer.index("DO ") :])
    name = "--".join(filter(None, ["alkstore", updates, version]))
    (extension_folder(server) / f"{name}.sql").write_text(script)


def run_program(server, program, *arguments, check=True):
    """Run one of the server's client programs, and return its messages."""
    command = [server.bin_dir / program, *arguments]
    environment = os.environ | server.environment
    result = subprocess.run(command, env=environment, capture_output=True, text=True)
    assert (result.returncode == 0) == check, result.stderr
    return result.stderr
