"""Runs cases and seeds, and prints one line with the digest of each trace."""

import argparse
import faulthandler
import os
import sys
import traceback
from functools import partial

from tests.harness.ram_disk import temporary_files_in_ram
from tests.harness.watchdog import Watchdog
from tests.simulation.cases import CASES
from tests.simulation.databases import ENGINES
from tests.simulation.scenario import from_seed
from tests.simulation.simulation import Simulation
from tests.simulation.workload import random_workload

TIMEOUT_S = 1800  # for one run, which may get little CPU time at the lowest priority


def expand(names, engine):
    for name in names:
        if name == "cases":
            yield from CASES[engine]
        elif name in CASES[engine]:
            yield name
        else:
            first, _, last = name.partition("-")
            yield from range(int(first), int(last or first) + 1)


def run_seed(seed, engine, simulate):
    simulate(from_seed(engine, seed), random_workload)


def passes(name, options, new_database, watchdog):
    def simulate(scenario, workload):
        simulation = Simulation(scenario, options.trace)
        simulation.run(new_database, workload)
        checks, digest = simulation.checks, simulation.digest.hexdigest()[:12]
        print(f"# {name}: {len(checks.jobs)} jobs, {checks.calls} calls, trace {digest}")
        assert not checks.failures, "\n".join([*checks.failures.values(), str(scenario)])
        return simulation

    python = os.path.relpath(sys.executable)
    command = f"{python} -m tests.simulation {options.engine} {name} --trace"
    watchdog.start(command, TIMEOUT_S)
    try:
        CASES[options.engine].get(name, partial(run_seed, name))(options.engine, simulate)
    except Exception as error:
        is_explained = isinstance(error, AssertionError) and error.args
        print(error if is_explained else traceback.format_exc())
        print(f"not ok 0 - {command}")
        return False
    return True


def main():
    parser = argparse.ArgumentParser("python -m tests.simulation", description=__doc__)
    parser.add_argument("engine", choices=ENGINES)
    parser.add_argument("names", nargs="+", help='a seed, a range such as 1-20, a case, or "cases"')
    parser.add_argument("--trace", action="store_true", help="print each call, job and event")
    options = parser.parse_args()
    try:
        names = list(expand(options.names, options.engine))
    except ValueError:
        parser.error(f"expected seeds, or one of these cases: {', '.join(CASES[options.engine])}")
    if os.environ.get("PYTHONHASHSEED") != "0":  # the order of sets must repeat too
        os.execve(sys.executable, sys.orig_argv, {**os.environ, "PYTHONHASHSEED": "0"})
    sys.stdout.reconfigure(line_buffering=True)
    faulthandler.enable()
    with temporary_files_in_ram(), ENGINES[options.engine]() as database, Watchdog() as watchdog:
        failed = [name for name in names if not passes(name, options, database, watchdog)]
    print(f"# {len(failed)} of {len(names)} runs failed on {options.engine}")
    sys.exit(bool(failed))


if __name__ == "__main__":
    main()
