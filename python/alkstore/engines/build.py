"""Writes the installers, migrations and extension files to a directory, for `make build`."""

from __future__ import annotations

import sys
from pathlib import Path

from .installers import ENGINES, extension_files, installer
from .migrations import migration_script


def write_files(directory: Path) -> None:
    files = {f"extension/{name}": text for name, text in extension_files().items()}
    for engine in ENGINES:
        files[f"alkstore-{engine}.sql"] = installer(engine)
        files[f"alkstore-{engine}-migration.sql"] = migration_script(engine)
    for name, text in files.items():
        file = directory / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    write_files(Path(sys.argv[1]))
