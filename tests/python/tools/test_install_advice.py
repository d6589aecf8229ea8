"""alkstore is in no package index, so no message may advise installing it by name."""

import re
import sys
from pathlib import Path

import pytest

import alkstore

pytestmark = pytest.mark.slow

BY_NAME = re.compile(r"""(pip|pipx) install (-\S+ )*['"]?alkstore|alkstore\[\w+(,\w+)*\]""")


def test_no_message_installs_alkstore_from_an_index():
    found = [
        f"{file.name}: {line.strip()}"
        for file in Path(alkstore.__file__).parent.rglob("*")
        if file.suffix in (".py", ".html", ".sql")
        for line in file.read_text(encoding="utf-8").splitlines()
        if BY_NAME.search(line)
    ]
    assert found == []


def test_free_threaded_python_is_advised_to_install_plain_psycopg(monkeypatch, empty_pg_url):
    monkeypatch.setattr(sys, "version", "3.14.0 free-threading build")
    monkeypatch.setitem(sys.modules, "alkstore._engines.postgres.engine", None)
    with pytest.raises(alkstore.Unavailable, match="run pip install psycopg "):
        alkstore.open(empty_pg_url)
