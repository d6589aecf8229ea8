"""The result of `compare.py` as Markdown, between two marks of docs/performance.md."""

from __future__ import annotations

import os
import platform
import re
from datetime import date
from pathlib import Path

from bench.comparison.chart import chart
from bench.comparison.figures import KINDS, Results

DOCS = Path(__file__).resolve().parents[2] / "docs"
BEGIN, END = "<!-- python -m bench compare writes this -->\n", "<!-- until here -->\n"


def write(text: str, databases: dict[str, Results]) -> None:
    page = DOCS / "performance.md"
    before, _, rest = page.read_text().partition(BEGIN)
    page.write_text(before + BEGIN + text + END + rest.partition(END)[2])
    (DOCS / "performance.svg").write_text(chart(databases))


def markdown(
    databases: dict[str, Results], rounds: int, versions: dict[str, str], notes: list[str]
) -> str:
    lines = [
        f"{date.today():%-d %B %Y}, {machine()}.",
        f"Medians of {rounds} rounds; the second line of each cell is the range.",
        "",
        "![Bar charts of the tables below](performance.svg)",
    ]
    for database, results in databases.items():
        kinds = [kind for kind in KINDS if kind in results]
        names = {name: None for by_name in results.values() for name in by_name}
        lines += ["", f"## On {database}", ""]
        lines.append("| |" + "|".join(f" {kind.title}, {kind.unit} " for kind in kinds) + "|")
        lines.append("|---|" + "--:|" * len(kinds))
        for name in names:
            cells = [str(results[kind].get(name, "-")) for kind in kinds]
            lines.append(f"| {name} {versions[name]} | " + " | ".join(cells) + " |")
        if better := behind(results):
            lines += ["", *better]
    if notes:
        lines += ["", *(f"- {note}" for note in notes)]
    return "\n".join(lines) + "\n"


def behind(results: Results) -> list[str]:
    """Where others are better than alkstore, and how much."""
    lines = []
    for kind, by_name in results.items():
        if "alkstore" not in by_name:
            continue
        ours = by_name["alkstore"].middle
        ratios = {
            name: ours / figures.middle if kind.less_is_better else figures.middle / ours
            for name, figures in by_name.items()
        }
        better = [f"{name} {ratio:.1f} times" for name, ratio in ratios.items() if ratio >= 1.05]
        if better:
            lines.append(f"- Faster than alkstore at “{kind.title}”: {', '.join(better)}")
    return lines


def machine() -> str:
    info = Path("/proc/cpuinfo").read_text()
    model = re.search(r"model name\s*: (.*)", info)
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    name = model[1] if model else platform.machine()
    system = f"{platform.system()} {platform.release().split('-')[0]}"
    return f"{os.cpu_count()} cores of {name}, {memory:.0f} GB, {system}"
