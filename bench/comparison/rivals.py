"""Pairs alkstore's results with those that other queues reached in the same rounds."""

from collections.abc import Mapping
from statistics import median

from bench.comparison.metrics import Metric
from bench.peers import Peer

Rounds = Mapping[int, float]  # values by the number of their round
Samples = Mapping[Peer, Rounds]  # of one metric on one engine

_CLOSE = 1.5  # single rounds vary by about this factor


def advantages(metric: Metric, ours: Rounds, theirs: Rounds) -> list[float]:
    """Return a ratio for each round that both have. Above 1, `ours` is better."""
    high, low = (theirs, ours) if metric.lower_is_better else (ours, theirs)
    return [high[number] / low[number] for number in ours if number in theirs and low[number]]


def best_rivals(metric: Metric, samples: Samples) -> list[Peer]:
    """Return the best of the other queues, and the second best if it is close to alkstore."""
    leads = _leads(metric, samples)
    ranked = sorted(leads, key=leads.__getitem__)
    return ranked[:1] + [peer for peer in ranked[1:2] if leads[peer] < _CLOSE]


def undecided(metric: Metric, samples: Samples) -> set[Peer]:
    """Return the peers that need more rounds: the close rivals, and with them alkstore."""
    leads = _leads(metric, samples)
    rivals = {peer for peer in best_rivals(metric, samples) if leads[peer] < _CLOSE}
    return rivals and rivals | {peer for peer in samples if peer.package == "alkstore"}


def our_rounds(samples: Samples) -> Rounds:
    """Return the results of `Queue` and `Worker`, or those of the Django backend."""
    names = ("alkstore", "alkstore Django")
    return next((values for peer, values in samples.items() if peer.name in names), {})


def _leads(metric: Metric, samples: Samples) -> dict[Peer, float]:
    """Return the median advantage of alkstore over each other queue."""
    ours = our_rounds(samples)
    return {
        peer: median(ratios)
        for peer, theirs in samples.items()
        if peer.package != "alkstore" and (ratios := advantages(metric, ours, theirs))
    }
