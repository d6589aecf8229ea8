"""Formats results as Markdown, saves them, and writes them into their pages."""

import os
import platform
import re
import sys
import time
from collections.abc import Iterable, Sequence
from datetime import date
from pathlib import Path

import alkstore
from bench.harness.interpreters import describe

ROOT = Path(__file__).resolve().parents[2]
SUMMARY = ROOT / "docs" / "performance.md"
DETAILS = ROOT / "bench" / "README.md"
RESULTS = ROOT / "build" / "bench"
RELEASE = f"alkstore {alkstore.__version__}"
BEGIN, END = "<!-- python -m bench {} writes this -->\n", "<!-- until here -->\n"


def short(value: float) -> str:
    """Round to three significant digits."""
    value = float(f"{value:.3g}")
    return f"{value:,.0f}" if value >= 100 else f"{value:g}"


def table(header: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    """Return a Markdown table. All columns but the first are aligned to the right."""
    first, *rest = ("| " + " | ".join(map(str, row)) + " |" for row in (header, *rows))
    return "\n".join([first.replace("|  |", "| |"), "|---|" + "--:|" * (len(header) - 1), *rest])


def conditions(python: str | Path = sys.executable) -> str:
    return f"{setting(python)}, {RELEASE}"


def setting(python: str | Path) -> str:
    """Return the date, the hardware and the interpreter of the measured programs."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    cores = f"{os.cpu_count()} cores of {model[1] if model else platform.machine()}"
    system = f"{platform.system()} {platform.release().split('-')[0]}"
    return f"{date.today():%-d %B %Y}, {cores}, {memory:.0f} GB, {system}, {describe(python)}"


def publish(name: str, text: str, *, to_page: bool, page: Path = DETAILS) -> None:
    """Save a result in build/bench and, with `to_page`, between its marks in the page.

    `name` is what follows `python -m bench` in the first mark.
    """
    RESULTS.mkdir(parents=True, exist_ok=True)
    (RESULTS / f"{name}.md").write_text(text + "\n")
    if to_page:
        before, begin, rest = page.read_text().partition(BEGIN.format(name))
        _, end, after = rest.partition(END)
        if not end:
            raise SystemExit(f"{page} has no marks for {name}. The result is in {RESULTS}.")
        page.write_text(f"{before}{begin}{text}\n{end}{after}")


def progress(text: str) -> None:
    print(f"{time.strftime('%H:%M:%S')}  {text}", file=sys.stderr, flush=True)
