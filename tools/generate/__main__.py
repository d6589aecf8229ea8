"""Writes the generated files, and the generated lines of other files.

The inputs are the SQL and Python sources, the contract's pages, catalog.toml, the version in
sql/postgres/core/version.sql and the list in tests/harness/releases.py. Git is not needed.
"""

import argparse
import sys
from collections.abc import Callable, Iterable

from tools.generate import documents, objects, rights, versions
from tools.generate.text import ROOT, Outputs

Step = Callable[[], Outputs]

# A step may read what an earlier one has written.
SOURCE_STEPS = (
    versions.generate,
    objects.includes,
    objects.generate,
    rights.generate,
    documents.contract,
)
REFERENCE_STEPS = (documents.installers, documents.python, documents.sql)


def run(steps: Iterable[Step], *, check: bool) -> bool:
    """Write or report the outdated files, and return whether there were any."""
    outdated = False
    for step in steps:
        for file, text in step():
            if file.exists() and file.read_text(encoding="utf-8") == text:
                continue
            outdated = True
            name = file.relative_to(ROOT)
            if check:
                print(f"{name} is out of date: run `make generate`")
            else:
                file.write_text(text, encoding="utf-8", newline="\n")
                print(f"Wrote {name}")
    return outdated


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tools.generate", description=__doc__)
    parser.add_argument("--check", action="store_true", help="only report outdated files")
    parser.add_argument(
        "--lists",
        action="store_true",
        help="skip the reference pages and docs/install; needs no PostgreSQL server",
    )
    options = parser.parse_args()
    for steps in [SOURCE_STEPS] if options.lists else [SOURCE_STEPS, REFERENCE_STEPS]:
        # The references need an installation, which outdated lists could make fail.
        if run(steps, check=options.check) and options.check:
            return 1
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except ValueError as error:
        sys.exit(f"Cannot generate: {error}")
