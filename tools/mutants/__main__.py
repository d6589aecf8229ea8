"""Changes one condition of the SQL at a time, and reports the changes that tests/sql misses."""

import argparse
import random

from tests.harness.ram_disk import temporary_files_in_ram
from tools.mutants import postgres, sqlite
from tools.mutants.mutations import SQL, mutants_in

ENGINES = {"postgres": postgres.open_tester, "sqlite": sqlite.open_tester}
FOLDERS = "batches claim history limits locks outbox queue scheduler stream tenants"


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tools.mutants", description=__doc__)
    parser.add_argument("engine", choices=ENGINES)
    parser.add_argument("folders", nargs="*", default=FOLDERS.split())
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=40)
    parser.add_argument("--at", nargs="+", metavar="FILE:LINE", help="mutate only these lines")
    options = parser.parse_args()
    if options.count < 1:
        parser.error("--count must be at least 1")

    folders = [SQL / options.engine / name for name in options.folders]
    for folder in folders:
        if not folder.is_dir():
            parser.error(f"{folder} is not a folder")
    files = sorted(file for folder in folders for file in folder.rglob("*.sql"))
    mutants = [mutant for file in files for mutant in mutants_in(file)]
    if options.at:
        mutants = [mutant for mutant in mutants if mutant.place in options.at]
        if unknown := {*options.at} - {mutant.place for mutant in mutants}:
            parser.error(f"the selected folders have no mutant at {', '.join(sorted(unknown))}")
    random.Random(options.seed).shuffle(mutants)
    chosen = mutants[: options.count]

    caught = 0
    with temporary_files_in_ram(), ENGINES[options.engine]() as tester:
        for mutant in chosen:
            if failed := tester.first_failure(mutant):
                caught += 1
                print(f"caught   {mutant} by {failed}", flush=True)
            else:
                print(f"SURVIVED {mutant}", flush=True)
    print(f"{options.engine}: {caught} of {len(chosen)} caught ({len(mutants)} possible)")


if __name__ == "__main__":
    main()
