"""Builds a wheel from the sdist and tests it in isolation. All other tests use the checkout."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tomllib
import zipfile
from pathlib import Path

import pytest

import alkstore
from alkstore.engines.installers import ENGINES, installer
from tests.harness.pythons import python

ROOT = Path(__file__).parents[3]

FIRST_JOB = """
import sys, alkstore
with alkstore.open(sys.argv[1]) as store:
    queue = store.queue("q")
    queue.enqueue({"to": 7})
    handle = queue.claim_one("w")
    print(handle.payload, handle.ack(), alkstore.__file__)
"""


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("dist")
    build = [sys.executable, "-m", "build", "--outdir", folder, ROOT]
    subprocess.run(build, check=True, cwd=folder, stdout=subprocess.DEVNULL)
    return folder / f"alkstore-{alkstore.__version__}-py3-none-any.whl"


def test_the_wheel_contains_the_sql_and_the_type_marker(built: Path) -> None:
    with zipfile.ZipFile(built) as wheel:
        names = wheel.namelist()
        assert "alkstore/py.typed" in names
        for file in ("postgres/install.sql", "sqlite/install.sql", "postgres/core/version.sql"):
            assert wheel.read(f"alkstore/sql/{file}") == (ROOT / "sql" / file).read_bytes()
        web = ROOT / "python" / "alkstore" / "web"
        parts = {
            file for file in web.rglob("*.*") if file.suffix in (".html", ".css", ".js", ".svg")
        }
        assert parts
        assert {f"alkstore/web/{file.relative_to(web)}" for file in parts} <= {*names}
    tops = {name.split("/")[0] for name in names}
    assert tops == {"alkstore", f"alkstore-{alkstore.__version__}.dist-info"}


def test_the_oldest_allowed_hatchling_builds_the_same_package(built, tmp_path):
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    (requirement,) = project["build-system"]["requires"]
    assert requirement.startswith("hatchling>=")
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path / "venv"], check=True)
    program = tmp_path / "venv" / "bin" / "python"
    pip = [sys.executable, "-m", "pip", "--python", program]
    subprocess.run([*pip, "install", "--quiet", requirement.replace(">=", "==")], check=True)
    subprocess.run([program, "-m", "hatchling", "build", "-d", tmp_path], check=True, cwd=ROOT)
    with zipfile.ZipFile(tmp_path / built.name) as oldest, zipfile.ZipFile(built) as newest:
        assert sorted(oldest.namelist()) == sorted(newest.namelist())


@pytest.mark.parametrize("version", ["3.11", "3.12", "3.13", "3.14"])
def test_an_installed_package_finds_its_sql(version: str, built: Path, tmp_path: Path) -> None:
    if not (program := python(version)):
        pytest.skip(f"no Python {version} here")
    subprocess.run([program, "-m", "venv", "--without-pip", tmp_path / "venv"], check=True)
    programs = tmp_path / "venv" / "bin"
    pip = [sys.executable, "-m", "pip", "--python", programs / "python"]
    subprocess.run([*pip, "install", "--quiet", built], check=True, cwd=tmp_path)

    def output(*command: str | Path) -> str:
        return subprocess.check_output(command, text=True, cwd=tmp_path)

    command = programs / "alkstore"
    assert output(command, "--version") == f"alkstore {alkstore.__version__}\n"
    for engine in ENGINES:
        assert output(command, "sql", engine) == installer(engine)
    assert output(command, "install", "app.db").startswith("installed alkstore ")
    payload, done, file = output(programs / "python", "-c", FIRST_JOB, "app.db").rsplit(" ", 2)
    assert (payload, done) == ("{'to': 7}", "True")
    assert Path(file).is_relative_to(tmp_path)


def test_make_build_works_without_the_site_module(tmp_path: Path) -> None:
    # `site` may preload standard modules, which would hide a package file that shadows one.
    for part in ("Makefile", "python", "sql"):
        source = ROOT / part
        (shutil.copytree if source.is_dir() else shutil.copy)(source, tmp_path / part)
    environ = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
    command = ["make", "build", f"PYTHON={sys.executable} -S"]
    subprocess.run(command, check=True, cwd=tmp_path, env=environ, stdout=subprocess.DEVNULL)
    for engine in ENGINES:
        built = tmp_path / "build" / f"alkstore-{engine}.sql"
        assert built.read_text(encoding="utf-8") == installer(engine)
