"""Starts a peer's program and sends it the requests of `peers/protocol.py`."""

import json
import subprocess
import tempfile
from contextlib import suppress
from pathlib import Path
from threading import Timer
from typing import Any, Self

from bench.comparison import installation
from bench.harness.databases import process_cpu_s
from bench.harness.report import ROOT
from bench.peers import Peer

TIMEOUT_S = 60


class PeerError(RuntimeError):
    """A peer's program failed, or did not respond."""


class Program:
    def __init__(self, peer: Peer, url: str, workload: str = "plain") -> None:
        self._errors = tempfile.TemporaryFile("a+")  # noqa: SIM115
        self._process = subprocess.Popen(
            [*installation.command(peer), url, workload],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            cwd=ROOT,
            env=installation.environment(),
            text=True,
        )

    def request(self, *request: object, timeout_s: float = TIMEOUT_S) -> Any:
        with suppress(BrokenPipeError):
            print(json.dumps(request), file=self._process.stdin, flush=True)
        assert self._process.stdout is not None
        timer = Timer(timeout_s, self._process.kill)
        timer.daemon = True
        timer.start()
        line = self._process.stdout.readline()
        timer.cancel()
        if not line:
            self._errors.seek(0)
            errors = self._errors.read().strip() or "no response"
            raise PeerError(f"{request[0]}: {errors.splitlines()[-1]}")
        response = json.loads(line)
        if "error" in response:
            raise PeerError(f"{request[0]}: {response['error']}")
        return response["result"]

    def cpu_s(self) -> float:
        return process_cpu_s(Path(f"/proc/{self._process.pid}"))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.communicate()
        self._errors.close()
