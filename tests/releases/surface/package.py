"""The surface of an earlier release or of a checkout, except its SQL."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tomllib
from collections.abc import Iterable
from importlib.metadata import Distribution
from pathlib import Path
from typing import NamedTuple

from tests.harness.releases import ROOT, unpacked

from . import Parameter, Surface


class Package(NamedTuple):
    surface: Surface
    paths: list[str]  # the Python paths that were looked up


def of_release(version: str) -> Package:
    folder = unpacked(version)
    if (folder / "pyproject.toml").exists():
        return _inspect(folder, *_entry_points_and_extras(folder), [])
    wheel = Distribution.at(folder / f"alkstore-{version}.dist-info")
    entry_points: dict[str, dict[str, str]] = {}
    for each in wheel.entry_points:
        entry_points.setdefault(each.group, {})[each.name] = each.value
    return _inspect(folder, entry_points, wheel.metadata.get_all("Provides-Extra"), [])


def of_checkout(root: Path, earlier_paths: Iterable[str]) -> Package:
    """Also looks up the paths of earlier releases, which need only still work."""
    return _inspect(root / "python", *_entry_points_and_extras(root), earlier_paths)


def _entry_points_and_extras(root: Path) -> tuple[dict[str, dict[str, str]], Iterable[str]]:
    project = tomllib.loads((root / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    entry_points = {"console_scripts": project["scripts"], **project.get("entry-points", {})}
    return entry_points, project["optional-dependencies"]


def _inspect(
    folder: Path,
    entry_points: dict[str, dict[str, str]],
    extras: Iterable[str],
    paths: Iterable[str],
) -> Package:
    output = subprocess.check_output(
        [sys.executable, "-m", __package__],
        input=json.dumps({"entry_points": entry_points, "paths": list(paths)}),
        env={**os.environ, "PYTHONPATH": str(folder)},
        cwd=ROOT,
        text=True,
    )
    answer = json.loads(output)
    surface: Surface = {
        item: [[Parameter(*each) for each in signature] for signature in signatures]
        for item, signatures in answer["surface"].items()
    }
    for group, names in entry_points.items():
        surface |= {f"entry point {name} in {group}": [] for name in names}
    return Package(surface | {f"extra {name}": [] for name in extras}, answer["paths"])
