"""Command-line options that the benchmarks share."""

import argparse
from collections.abc import Callable

from bench.harness.databases import ENGINES


def parser(
    description: str | None,
    *,
    rounds: int | None = None,
    engine: bool = False,
    python: bool = False,
) -> argparse.ArgumentParser:
    """Return a parser, with `--rounds` if it has a default and the others if requested."""
    result = argparse.ArgumentParser(
        description=description, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    if rounds:
        result.add_argument("--rounds", type=positive(int), default=rounds, help=f"({rounds})")
    if engine:
        result.add_argument("--engine", choices=ENGINES, help="only this engine")
    if python:
        result.add_argument(
            "--python", help="the interpreter of all Python contestants (one with PGO and LTO)"
        )
    return result


def positive(convert: Callable[[str], float]) -> Callable[[str], float]:
    """Return an argument type that accepts only numbers greater than zero."""

    def number(text: str) -> float:
        if not (value := convert(text)) > 0:
            raise argparse.ArgumentTypeError(f"{text} must be greater than 0")
        return value

    return number
