"""Run the torture test in 30-second rounds, and audit each round.

    python -m tests.torture sqlite|postgres [--app | --django] [--minutes 1] [--seed TEXT]
    python -m tests.torture again FOLDER

Every other round adds workers that use the Python binding. If a round has findings, they are
printed, its journal folder is kept, and the exit status is 1. `again` repeats the audit on such a
folder.

With --app, the workload is an App and its workers. It runs as one round, which continues until the
time is up and every feature has been exercised. --django runs that round with Django tasks.
"""

import argparse
import json
import random
import shutil
import sys
import tempfile
import time
from collections import Counter
from contextlib import ExitStack, nullcontext
from functools import partial
from pathlib import Path

from tests.harness.server import Server
from tests.torture import audit_app
from tests.torture.app_round import AppRound, DjangoRound
from tests.torture.audit import Report, audit
from tests.torture.database import set_up
from tests.torture.journal import read
from tests.torture.round import Round

ROUND_S = 30


def torture(engine: str, minutes: float, seed: str, folder: Path) -> int:
    """Run rounds until the time is up, and return the number of findings."""
    totals = Report()
    with ExitStack() as stack:
        server = None
        if engine == "postgres":
            settings = {"max_prepared_transactions": "20"}
            server = stack.enter_context(Server(durable=True, settings=settings))
        url = server.url if server else str(folder / "app.db")
        set_up(url, engine)
        stop_at = time.time() + 60 * minutes
        while (remaining_s := stop_at - time.time()) > 5:
            totals.stats["rounds"] += 1
            number = totals.stats["rounds"]
            journals = folder / f"{seed}-{number}"
            journals.mkdir()
            round = Round(engine, url, server, journals, use_binding=number % 2 == 1)
            round.run(min(ROUND_S, remaining_s))
            (journals / "final.json").write_text(json.dumps(round.drain()))
            report = audit_folder(journals)
            report.stats += round.faults_injected
            totals.stats += report.stats
            totals.findings += report.findings
            if report.findings:
                print("\n".join(f"FOUND in {journals}: {text}" for text in report.findings))
            else:
                shutil.rmtree(journals)
            print(f"{journals.name}: {format_stats(report.stats)}", flush=True)
    print(f"{engine}: {format_stats(totals.stats)}; findings: {len(totals.findings)}")
    return len(totals.findings)


def torture_app(kind: type[AppRound], engine: str, minutes: float, seed: str, folder: Path) -> int:
    """Run the App's round, and return the number of findings."""
    journals = folder / f"{seed}-{kind.api}"
    journals.mkdir()
    with Server(durable=True) if engine == "postgres" else nullcontext() as server:
        round = kind(engine, server.url if server else str(folder / "app.db"), server, journals)
        (journals / "final.json").write_text(json.dumps(round.run(60 * minutes)))
    report = audit_folder(journals)
    for text in report.findings:
        print(f"FOUND in {journals}: {text}")
    stats = format_stats(report.stats + round.faults_injected)
    print(f"{engine}, {journals.name}: {stats}; findings: {len(report.findings)}")
    return len(report.findings)


def audit_folder(journals: Path) -> Report:
    final = json.loads((journals / "final.json").read_text())
    return (audit_app.audit if "changes" in final else audit)(read(journals), final)


def format_stats(stats: Counter[str]) -> str:
    return ", ".join(f"{name.replace('_', ' ')} {count}" for name, count in stats.items())


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument(
        "command",
        choices=["sqlite", "postgres", "again"],
        help="the engine to test, or 'again' to repeat an audit",
    )
    parser.add_argument("folder", type=Path, nargs="?", help="the journals to audit again")
    apis = parser.add_mutually_exclusive_group()
    apis.add_argument("--app", action="store_true", help="run an App and its workers")
    apis.add_argument("--django", action="store_true", help="run a Django project and its workers")
    parser.add_argument("--minutes", type=float, default=1, help="how long to run (default: 1)")
    parser.add_argument(
        "--seed", default=f"{random.randrange(10**6)}", help="seed for the workload and faults"
    )
    options = parser.parse_args()
    if options.command == "again":
        report = audit_folder(options.folder)
        print(*report.findings, format_stats(report.stats), sep="\n")
        return 1 if report.findings else 0
    folder = Path(tempfile.mkdtemp(prefix="alkstore-torture-"))
    kind = DjangoRound if options.django else AppRound
    run = partial(torture_app, kind) if options.app or options.django else torture
    if run(options.command, options.minutes, options.seed, folder):
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
