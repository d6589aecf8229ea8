"""The examples of docs/operations/deployment.md do what the page says."""

from __future__ import annotations

import argparse
import inspect
import re
import shlex
import subprocess
import sys
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

import yaml

import alkstore
from alkstore.runner.options import add_options, read_options
from tests.python.documents.guides import (
    read,
)
from tests.python.helpers.manual import (
    blocks,
)
from tests.python.helpers.waiting import until
from tests.python.helpers.worker_command import Project

PAGE = read("operations/deployment", "sh", "python", "ini", "yaml")
[WORKER] = blocks(PAGE, "python")


def test_the_worker_runs_jobs_and_exits_cleanly_on_sigterm(tmp_path: Path) -> None:
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "worker.py").write_text(WORKER)
    with alkstore.open(tmp_path / "app.db") as store:
        emails = store.queue("emails")
        job_id = emails.enqueue({"to": 7})
        with subprocess.Popen([sys.executable, "-m", "app.worker"], cwd=tmp_path) as process:
            try:
                until(lambda: emails.get_job(job_id) is None)
            finally:
                process.terminate()
    assert process.returncode == 0


def test_the_worker_commands_have_valid_options() -> None:
    parser = argparse.ArgumentParser()
    add_options(parser)
    commands = re.findall(r"alkstore worker shop:app (.*)", re.sub(r'[",\]]', "", PAGE))
    options = [read_options(vars(parser.parse_args(shlex.split(each)))) for each in commands]
    assert [each.processes for each in options] == [None, 4, 4]
    assert {each.drain_s for each in options} == {25}


def test_the_kubernetes_probes_answer(tmp_path: Path, target: str) -> None:
    [manifest] = map(yaml.safe_load, blocks(PAGE, "yaml"))
    [container] = manifest["spec"]["containers"]
    assert container["command"] == ["tini", "--"]  # which runs `args` unchanged
    assert container["args"][:3] == ["alkstore", "worker", "shop:app"]
    probes = [container[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")]
    # A database outage fails /readyz, and must not restart the container.
    assert [probe["path"] for probe in probes] == ["/healthz", "/healthz", "/readyz"]
    [probed_port] = {probe["port"] for probe in probes}
    options = container["args"][3:]
    options[options.index(f"0.0.0.0:{probed_port}")] = "127.0.0.1:0"  # any free port on loopback

    with ExitStack() as stack:
        worker = Project(tmp_path, target, stack).start(*options)
        worker.wait_for("health checks are served")
        [port] = re.findall(r"served on port (\d+)", worker.log)

        def status(path: str) -> int:
            with closing(HTTPConnection("127.0.0.1", int(port), timeout=60)) as connection:
                connection.request("GET", path)
                return connection.getresponse().status

        until(lambda: [status(probe["path"]) for probe in probes] == [200, 200, 200])
        worker.process.terminate()
        assert worker.status() == 0


def test_the_grace_periods_are_longer_than_the_drain() -> None:
    drain_s = inspect.signature(alkstore.Worker).parameters["drain_s"].default
    assert f"drain_s={drain_s:g}," in WORKER
    for block in blocks(PAGE, "ini") + blocks(PAGE, "yaml"):
        (seconds,) = re.findall(r"(?:StopSec=|GracePeriodSeconds: )(\d+)", block)
        assert int(seconds) >= drain_s + 10
