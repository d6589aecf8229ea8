"""Runs SQL scripts with pgbench."""

import os
import re
import subprocess

from tests.harness.server import Server


def transactions_per_s(
    server: Server, script: str, *options: str, database: str = "postgres", settings: str = ""
) -> float:
    """Run the script with prepared statements. `settings` is the value of PGOPTIONS."""
    command = [server.bin_dir / "pgbench", "--no-vacuum", "--protocol=prepared", "--jobs=2"]
    output = subprocess.check_output(
        [*command, "--file=-", *options, server.database_url(database)],
        input=script,
        env=os.environ | {"PGOPTIONS": settings},
        text=True,
    )
    if not (found := re.search(r"^tps = ([\d.]+)", output, re.MULTILINE)):
        raise RuntimeError(f"pgbench reported no rate: {output}")
    return float(found[1])
