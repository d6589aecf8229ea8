"""The templates, and how they write instants, numbers, names and links."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from itertools import zip_longest
from typing import Any
from urllib.parse import urlencode

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup, escape

from ..calls.arguments import queue_argument
from ..engines.installers import SCHEMA_VERSION
from ..ops.text import distance, legible, printable, span, utc
from ..ops.views import Row
from .hour import quantile

# Draws a page by its name, with what it shows and the query of its URL.
Draw = Callable[[str, Mapping[str, Any], Mapping[str, str]], str]

_DEEPEST = 20  # how often a line is indented: payloads may be thousands deep
_TOKENS = re.compile(r'"(?:[^"\\]|\\.)*"?|[][{},:]|[^][{},:"\s]+')


def drawer(**settings: Any) -> Draw:
    """Knows the settings in every page."""
    environment = Environment(
        loader=PackageLoader("alkstore.web"),
        autoescape=True,
        finalize=_harmless,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "ago": _ago,
        "indented": _indented,
        "legible": legible,
        "ms": _ms,
        "number": _number,
        "pasted": _pasted,
        "span": span,
    }
    environment.globals |= {
        **settings,
        "bars": _bars,
        "named": queue_argument,
        "quantile": quantile,
        "to": to,
        "utc": utc,
        "when": _when,
        "version": SCHEMA_VERSION,
    }

    def draw(name: str, shown: Mapping[str, Any], asked: Mapping[str, str]) -> str:
        page = environment.get_template(f"{name}.html")
        return page.render(shown, here=name, did=asked.get("did"), took=asked.get("took", ""))

    return draw


def to(page: str, queue: str | None = None, **query: Any) -> str:
    """A link, good under any prefix, since all pages lie side by side."""
    asked = ({} if queue is None else {"queue": queue}) | query
    return f"{page}?{urlencode(asked, errors='replace')}" if asked else page


def _harmless(value: Any) -> Any:
    """Escapes for what nobody would see, or what turns text around, in whatever is written."""
    if value is None:
        return ""
    if isinstance(value, str) and not isinstance(value, Markup):
        return "\n".join(map(printable, value.expandtabs().split("\n")))
    return value


def _pasted(remedy: str) -> Markup:
    """A statement as the doctor wrote it, who leaves in no character that is not to be seen."""
    return escape(remedy.encode("utf-8", "backslashreplace").decode())


def _ago(instant: int | None, now: int) -> Markup | str:
    if instant is None:
        return ""
    return Markup('<time title="{}">{}</time>').format(utc(instant), distance(instant, now))


def _when(job: Row) -> int:
    """The instant that matters: when it died, expired, runs, or its claim ends."""
    by_condition = {"dead": "died_at", "expired": "expires_at"}
    column = by_condition.get(job["condition"]) or (
        "claim_expires_at" if job["claim_expires_at"] else "run_at"
    )
    return int(job[column])


def _number(count: int | None) -> str:
    """Nothing for none, so that the rest stands out."""
    return f"{count:,}" if count else ""


def _ms(milliseconds: float | None) -> str:
    if milliseconds is None:
        return ""
    if milliseconds >= 60_000:
        return span(int(milliseconds / 1000))
    return f"{milliseconds:.0f} ms" if milliseconds < 1000 else f"{milliseconds / 1000:.1f} s"


def _bars(counts: Sequence[int], peak: int, below: Sequence[int] = ()) -> str:
    """The path of a bar for each count, on top of those below: 1 wide, and as high as 100."""
    bars = []
    for n, (count, under) in enumerate(zip_longest(counts, below, fillvalue=0)):
        if count:
            height = 100 * count / peak
            bars.append(f"M{n} {100 - 100 * under / peak:.1f}h.7v-{height:.1f}h-.7z")
    return "".join(bars)


def _indented(payload: str) -> str:
    """JSON text, perhaps cut, on several lines; every number and name is as it was written."""
    lines, depth, before = [""], 0, ""
    for token in _TOKENS.findall(payload):
        if token in ("}", "]"):
            depth -= 1
            if before not in ("{", "["):
                lines.append("  " * min(depth, _DEEPEST))
        elif before in ("{", "[", ","):
            lines.append("  " * min(depth, _DEEPEST))
        lines[-1] += token + (" " if token == ":" else "")
        depth += token in ("{", "[")
        before = token
    return legible("\n".join(lines))
