"""Bars as SVG: a panel for each kind of figure, the best first; a thin line for their range."""

from __future__ import annotations

from collections.abc import Iterator
from html import escape

from bench.comparison.figures import Figures, Kind, Results, short

WIDTH, GAP, NAME, VALUE, LINE = 300, 24, 100, 46, 17
STYLE = """
    text { font: 11px system-ui, sans-serif; fill: #59636e }
    .title { font-weight: 600; fill: #1f2328 }
    .bar { fill: #afb8c1 }
    .ours { fill: #2f6feb }
    .range { stroke: #59636e }
    @media (prefers-color-scheme: dark) {
      text { fill: #9198a1 }
      .title { fill: #f0f6fc }
      .bar { fill: #4b535d }
      .range { stroke: #9198a1 }
    }"""


def chart(databases: dict[str, Results]) -> str:
    """Three panels side by side, those of each database below its name."""
    y, parts = 0, []
    for database, results in databases.items():
        y += 22
        parts.append(f'<text class="title" x="0" y="{y}" style="font-size: 15px">{database}</text>')
        y += 10
        panels = list(results.items())
        for first in range(0, len(panels), 3):
            row = panels[first : first + 3]
            for number, (kind, by_name) in enumerate(row):
                parts.append(f'<g transform="translate({number * (WIDTH + GAP)} {y})">')
                parts += panel(kind, by_name)
                parts.append("</g>")
            y += 30 + LINE * max(len(by_name) for _, by_name in row)
    size = f'viewBox="0 0 {3 * WIDTH + 2 * GAP} {y}"'
    return (
        "\n".join(
            [
                f'<svg xmlns="http://www.w3.org/2000/svg" {size}>',
                f"<style>{STYLE}\n</style>",
                *parts,
            ]
        )
        + "\n</svg>\n"
    )


def panel(kind: Kind, by_name: dict[str, Figures]) -> Iterator[str]:
    less = " (lower is better)" if kind.less_is_better else ""
    yield f'<text class="title" x="0" y="14">{kind.title}, {kind.unit}{less}</text>'
    scale = (WIDTH - NAME - VALUE) / max(max(figures.rounds) for figures in by_name.values())
    best_first = sorted(
        by_name.items(), key=lambda item: item[1].middle, reverse=not kind.less_is_better
    )
    for number, (name, figures) in enumerate(best_first):
        y = 22 + number * LINE
        least, middle, most = (
            round(NAME + scale * value, 1)
            for value in (min(figures.rounds), figures.middle, max(figures.rounds))
        )
        style = "bar ours" if name == "alkstore" else "bar"
        yield f'<text x="{NAME - 6}" y="{y + 10}" text-anchor="end">{escape(name)}</text>'
        yield f'<rect class="{style}" x="{NAME}" y="{y}" width="{middle - NAME:.1f}" height="12"/>'
        yield f'<path class="range" d="M{least} {y + 6}H{most}"/>'
        yield f'<text x="{most + 5}" y="{y + 10}">{short(figures.middle)}</text>'
