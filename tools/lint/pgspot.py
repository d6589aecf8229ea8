"""Runs pgspot, which finds search_path vulnerabilities, on the PostgreSQL sources.

Private functions inherit the search_path of the public function that calls them, and no other role
may call them (see tests/sql/postgres/core/privileges.sql). Setting it on them too would slow down
every call. pgspot does not follow calls, so this check adds the setting to the text it analyzes.

Run by `python -m tools.lint`.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

from alkstore._engines.installers import compose
from alkstore._ops.installation.artifacts import compose_extension
from tools.lint.postgres import without_meta_commands, without_variable_collations

PINNED = "SET search_path = pg_catalog, pg_temp"
# Operators call the clock directly through the views, so it is checked without the added setting.
CALLED_BY_USERS = "alkstore._now()"
# These cannot have a SET clause. pgspot still checks their bodies, and so does postgres.py.
PROCEDURES = (
    "alkstore.sweep_all()",
    "alkstore.run_jobs(queue text,handler text,for_s double precision,until_idle boolean,"
    "worker_id text)",
)


def check(sql: Path) -> list[str]:
    """Return pgspot's findings for every form of the installer in the `sql` directory."""
    texts = {
        "sql/postgres": with_callers_path(installation(sql / "postgres")),
        "the one-file installer": compose("postgres", sql),
        "the extension": compose_extension(sql),
        "sql/postgres/uninstall.sql": (sql / "postgres/uninstall.sql").read_text(encoding="utf-8"),
    }
    return [f"{name}: {line}" for name, text in texts.items() for line in pgspot(text)]


def installation(folder: Path) -> str:
    """Return install.sql with its includes expanded."""

    def part(command: re.Match[str]) -> str:
        return (folder / command[1]).read_text(encoding="utf-8")

    text = (folder / "install.sql").read_text(encoding="utf-8")
    return without_meta_commands(re.sub(r"^\\ir (\S+)$", part, text, flags=re.MULTILINE))


def with_callers_path(text: str) -> str:
    def pin(function: re.Match[str]) -> str:
        pinned = PINNED in function[0] or CALLED_BY_USERS in function[0]
        return function[0] if pinned else f"{function[0]}{PINNED}\n"

    private = r"^CREATE OR REPLACE FUNCTION alkstore\._.*?(?=^AS \$\$)"
    return re.sub(private, pin, text, flags=re.M | re.S)


def pgspot(text: str) -> list[str]:
    """Return pgspot's findings for one script."""
    with tempfile.NamedTemporaryFile("w", suffix=".sql", encoding="utf-8") as file:
        file.write(without_variable_collations(text))
        file.flush()
        command = [sys.executable, "-m", "pgspot"]
        for routine in (CALLED_BY_USERS, *PROCEDURES):
            command += ["--proc-without-search-path", routine]
        result = subprocess.run([*command, file.name], capture_output=True, text=True)
    if result.returncode == 0:
        return []
    output = (result.stdout + result.stderr).splitlines()
    return [line for line in output if line.strip()]
