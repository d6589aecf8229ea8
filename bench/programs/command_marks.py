"""Prints a line after the warm-up and after the last task of `python -m bench command`."""

import os
import time
from itertools import count

_MARKS = {int(number) for number in os.environ["BENCH_MARKS"].split()}
_numbers = count(1)


def count_task() -> None:
    if next(_numbers) in _MARKS:
        os.write(1, f"mark {time.monotonic()}\n".encode())
