"""Turns the doctor's advice into commands that a test can run."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


def shell_command(remedy: str) -> str:
    """The command in the comment of a remedy, with `true` as the handler."""
    command = remedy.partition(":  ")[2].replace("--exec …", "--exec true")
    assert command.startswith("alkstore ")
    return command


@contextmanager
def typed(target: str, remedy: str) -> Iterator[None]:
    """Run the command in the comment of a remedy until the block ends."""
    command = shell_command(remedy)
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    environment = os.environ | {"ALKSTORE_URL": target, "PATH": path}
    with subprocess.Popen(["bash", "-c", f"exec {command}"], env=environment) as process:
        try:
            yield
        finally:
            process.terminate()
    assert process.returncode == 0
