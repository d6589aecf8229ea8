"""Draws the results as SVG: a bar chart for each metric, best first, with a line for the range."""

from collections.abc import Iterator
from html import escape

from bench.comparison.metrics import RANKED, Metric, Results
from bench.comparison.rivals import Samples
from bench.harness.report import short
from bench.harness.rounds import Figures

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
    """Lay out three panels in a row, below the name of their engine."""
    y, parts = 0, []
    for database, results in databases.items():
        y += 22
        parts.append(f'<text class="title" x="0" y="{y}" style="font-size: 15px">{database}</text>')
        y += 10
        panels = [(metric, results[metric]) for metric in RANKED if metric in results]
        for first in range(0, len(panels), 3):
            row = panels[first : first + 3]
            for number, (metric, by_peer) in enumerate(row):
                parts.append(f'<g transform="translate({number * (WIDTH + GAP)} {y})">')
                parts += panel(metric, by_peer)
                parts.append("</g>")
            y += 30 + LINE * max(len(by_peer) for _, by_peer in row)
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


def panel(metric: Metric, samples: Samples) -> Iterator[str]:
    by_peer = {peer: Figures(list(values.values())) for peer, values in samples.items()}
    hint = " (lower is better)" if metric.lower_is_better else ""
    yield f'<text class="title" x="0" y="14">{metric.title}, {metric.unit}{hint}</text>'
    scale = (WIDTH - NAME - VALUE) / (max(max(each.rounds) for each in by_peer.values()) or 1)
    best_first = sorted(
        by_peer.items(), key=lambda item: item[1].median, reverse=not metric.lower_is_better
    )
    for number, (peer, figures) in enumerate(best_first):
        y = 22 + number * LINE
        low, middle, high = (
            round(NAME + scale * value, 1)
            for value in (min(figures.rounds), figures.median, max(figures.rounds))
        )
        style = "bar ours" if peer.package == "alkstore" else "bar"
        yield f'<text x="{NAME - 6}" y="{y + 10}" text-anchor="end">{escape(peer.name)}</text>'
        yield f'<rect class="{style}" x="{NAME}" y="{y}" width="{middle - NAME:.1f}" height="12"/>'
        yield f'<path class="range" d="M{low} {y + 6}H{high}"/>'
        yield f'<text x="{high + 5}" y="{y + 10}">{short(figures.median)}</text>'
