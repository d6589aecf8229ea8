"""The producer. Its arguments are a module, and `prepare JOBS` or `measure SECONDS`."""

import random
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from importlib import import_module
from statistics import mean, median

from bench.programs.applications.work import KIND, order

WARM_UP_CALLS = 5


def times_ms(call: Callable[[], object], seconds: float, pause_s: float = 0) -> Iterator[float]:
    for _ in range(WARM_UP_CALLS):
        call()
    until = time.monotonic() + seconds
    while (started_at := time.monotonic()) < until:
        call()
        yield 1000 * (time.monotonic() - started_at)
        if pause_s:  # of varying length, so that no call keeps step with a worker's polls
            time.sleep(random.uniform(0.5, 1.5) * pause_s)


def main(name: str, action: str, amount: str) -> None:
    module = import_module(f"bench.programs.applications.{name}")
    if action == "prepare":
        module.prepare(int(amount))
    elif KIND == "request":
        print(median(times_ms(module.request, float(amount))))
    elif KIND == "result":
        print(median(times_ms(partial(module.call, 7), float(amount), pause_s=0.02)))
    else:
        value = order(lines=12 if KIND == "small-model" else 600)
        print(1000 / mean(times_ms(partial(module.enqueue, value), float(amount))))


main(*sys.argv[1:])
