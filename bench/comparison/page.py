"""Formats the results of the comparison as Markdown."""

from __future__ import annotations

import inspect

import alkstore
from bench.comparison.metrics import BASICS, CLAIMED, WORKLOADS, Metric, Results
from bench.harness.report import conditions, short, table
from bench.harness.rounds import Figures
from bench.peers import Peer


def markdown(engines: dict[str, Results], rounds: int, versions: dict[str, str]) -> str:
    parts = [
        f"{conditions()}.\nMedians of {rounds} rounds; the second line of a cell is the range. "
        "A cell without one was measured once.",
        "![Bar charts of the tables below](performance.svg)",
    ]
    for title, results in engines.items():
        peers = list({peer: None for by_peer in results.values() for peer in by_peer})
        parts.append(f"## On {title}")
        for group in (BASICS, WORKLOADS):
            if metrics := [metric for metric in group if metric in results]:
                parts.append(figures_table(results, metrics, peers, versions))
        parts.append(held_jobs_table(results, peers))
        if lines := losses(results):
            parts += ["Where alkstore loses, and by what factor:", "\n".join(lines)]
    return "\n\n".join(parts)


def figures_table(
    results: Results, metrics: list[Metric], peers: list[Peer], versions: dict[str, str]
) -> str:
    rows = [
        [f"{peer.name} {versions[peer.package]}", *(cell(results[m].get(peer)) for m in metrics)]
        for peer in peers
    ]
    return table(["", *(f"{metric.title}, {metric.unit}" for metric in metrics)], rows)


def cell(figures: Figures | None) -> str:
    if figures is None:
        return "-"
    return short(figures.median) + (f"<br>{figures.range}" if len(figures.rounds) > 1 else "")


def held_jobs_table(results: Results, peers: list[Peer]) -> str:
    prefetch = inspect.signature(alkstore.Worker).parameters["prefetch"].default
    peaks = results.get(CLAIMED, {})
    rows = [
        [peer.name, peer.holds.format(prefetch=prefetch), cell(peaks.get(peer))] for peer in peers
    ]
    return table(["Jobs held by a worker", "configured", CLAIMED.title], rows)


def losses(results: Results) -> list[str]:
    """List the peers with a better median. The tasks layer is compared with other task layers."""
    lines = []
    for name in ("alkstore", "alkstore tasks"):
        for metric in BASICS + WORKLOADS:
            medians = {peer: figures.median for peer, figures in results.get(metric, {}).items()}
            ours = next((peer for peer in medians if peer.name == name), None)
            if ours is None:
                continue
            winners = []
            for peer, value in medians.items():
                if peer.package == "alkstore" or (ours.has_tasks and not peer.has_tasks):
                    continue
                high, low = (medians[ours], value)[:: 1 if metric.lower_is_better else -1]
                if low and round(high / low, 2) > 1:
                    winners.append(f"{peer.name} {high / low:.2f}")
            if winners:
                lines.append(f"- {name}, {metric.title}: {', '.join(winners)}")
    return lines
