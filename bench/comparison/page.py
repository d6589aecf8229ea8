"""Formats the results of the comparison as Markdown."""

import inspect

import alkstore
from bench.comparison.installation import conditions
from bench.comparison.metrics import CLAIMED, DICTS, DJANGO, GROUPS, RANKED, Metric, Results
from bench.comparison.rivals import Rounds, advantages, best_rivals, our_rounds
from bench.harness.report import RELEASE, short, table
from bench.harness.rounds import Figures, ratio
from bench.peers import Peer

RATIO_HEADER = ["Measurement", "rival", "alkstore", "alkstore tasks", "rounds"]
CELLS = (
    "A cell shows the median of its rounds and their range. One without a range was measured once."
)


def markdown(engines: dict[str, Results], versions: dict[str, str]) -> str:
    parts = [
        f"{conditions()}, {RELEASE}.\n{CELLS}",
        "![Bar charts of the tables below](performance.svg)",
    ]
    for title, results in engines.items():
        peers = list({peer: None for by_peer in results.values() for peer in by_peer})
        parts.append(f"## On {title}")
        if rows := ratio_rows(results, RANKED):
            parts.append(ratio_table(rows))
        for group in GROUPS:
            if metrics := [metric for metric in group if metric in results]:
                entrants = [peer for peer in peers if peer.django == (group is DJANGO)]
                parts.append(figures_table(results, metrics, entrants, versions))
        parts.append(held_jobs_table(results, peers))
    return "\n\n".join(parts)


def dicts_markdown(engines: dict[str, Results], versions: dict[str, str]) -> str:
    parts = [f"{conditions()}.\n{CELLS}"]
    for title, results in engines.items():
        if metrics := [metric for metric in DICTS if metric in results]:
            peers = list(results[metrics[0]])
            parts += [f"On {title}:", figures_table(results, metrics, peers, versions)]
            parts.append(ratio_table(ratio_rows(results, metrics)))
    return "\n\n".join(parts)


def figures_table(
    results: Results, metrics: list[Metric], peers: list[Peer], versions: dict[str, str]
) -> str:
    rows = [
        [f"{peer.name} {versions[peer.package]}", *(cell(results[m].get(peer)) for m in metrics)]
        for peer in peers
    ]
    return table(["", *(f"{metric.title}, {metric.unit}" for metric in metrics)], rows)


def cell(values: Rounds | None) -> str:
    if not values:
        return "-"
    figures = Figures(list(values.values()))
    return short(figures.median) + (f"<br>{figures.range}" if len(figures.rounds) > 1 else "")


def held_jobs_table(results: Results, peers: list[Peer]) -> str:
    prefetch = inspect.signature(alkstore.Worker).parameters["prefetch"].default
    peaks = results.get(CLAIMED, {})
    rows = [
        [peer.name, peer.holds.format(prefetch=prefetch), cell(peaks.get(peer))] for peer in peers
    ]
    return table(["Jobs held by a worker", "configured", CLAIMED.title], rows)


def ratio_table(rows: list[list[object]]) -> str:
    return f"Ratios to the rival; above 1 is better.\n\n{table(RATIO_HEADER, rows)}"


def ratio_rows(results: Results, metrics: list[Metric]) -> list[list[object]]:
    """Compare alkstore and its tasks layer with the best rivals in each metric, round by round."""
    rows: list[list[object]] = []
    for metric in metrics:
        samples = results.get(metric, {})
        by_name = {peer.name: values for peer, values in samples.items()}
        for rival in best_rivals(metric, samples):
            both = [
                advantages(metric, ours, samples[rival])
                for ours in (our_rounds(samples), by_name.get("alkstore tasks", {}))
            ]
            cells = [ratio(each) if each else "-" for each in both]
            rows.append([metric.title, rival.name, *cells, len(both[0])])
    return rows
