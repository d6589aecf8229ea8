"""The Jinja environment, with the filters that format times, numbers, payloads and links."""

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
from ..ops.formatting import decode_escapes, format_duration, format_utc, printable, relative_time
from ..ops.views import Row
from .activity import quantile

# Renders a page, given its template's name, the template context and the URL's query parameters.
Renderer = Callable[[str, Mapping[str, Any], Mapping[str, str]], str]

# Indentation stops growing at this depth, because a payload can be nested thousands of levels deep.
_MAX_INDENT = 20
_TOKENS = re.compile(r'"(?:[^"\\]|\\.)*"?|[][{},:]|[^][{},:"\s]+')


def create_renderer(**settings: Any) -> Renderer:
    """Return a function that renders pages. The settings become globals in every template."""
    environment = Environment(
        loader=PackageLoader("alkstore.web"),
        autoescape=True,
        finalize=_escape_invisible,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "ago": _ago,
        "indented": _indented,
        "decode_escapes": decode_escapes,
        "ms": _ms,
        "number": _number,
        "verbatim": _verbatim,
        "duration": format_duration,
    }
    environment.globals |= {
        **settings,
        "bar_path": _bar_path,
        "queue_argument": queue_argument,
        "quantile": quantile,
        "page_url": page_url,
        "utc": format_utc,
        "job_time": _job_time,
        "version": SCHEMA_VERSION,
    }

    def render(name: str, context: Mapping[str, Any], params: Mapping[str, str]) -> str:
        page = environment.get_template(f"{name}.html")
        return page.render(
            context,
            current_page=name,
            last_action=params.get("did"),
            affected=params.get("took", ""),
        )

    return render


def page_url(page: str, queue: str | None = None, **query: Any) -> str:
    """Return a relative URL. All pages are siblings, so it works under any mount prefix."""
    params = ({} if queue is None else {"queue": queue}) | query
    return f"{page}?{urlencode(params, errors='replace')}" if params else page


def _escape_invisible(value: Any) -> Any:
    """Escape invisible and bidirectional control characters in every value that is rendered."""
    if value is None:
        return ""
    if isinstance(value, str) and not isinstance(value, Markup):
        return "\n".join(map(printable, value.expandtabs().split("\n")))
    return value


def _verbatim(remedy: str) -> Markup:
    """HTML-escape a remedy, but otherwise keep it exact so that it can be pasted.

    The doctor view has already escaped any invisible characters.
    """
    return escape(remedy.encode("utf-8", "backslashreplace").decode())


def _ago(timestamp: int | None, now: int) -> Markup | str:
    if timestamp is None:
        return ""
    return Markup('<time title="{}">{}</time>').format(
        format_utc(timestamp), relative_time(timestamp, now)
    )


def _job_time(job: Row) -> int:
    """Return the time that job lists show: of death, expiry, lease expiry or the next run."""
    by_condition = {"dead": "died_at", "expired": "expires_at"}
    column = by_condition.get(job["condition"]) or (
        "claim_expires_at" if job["claim_expires_at"] else "run_at"
    )
    return int(job[column])


def _number(count: int | None) -> str:
    """Format a count. Zero is left blank, so that other counts stand out."""
    return f"{count:,}" if count else ""


def _ms(milliseconds: float | None) -> str:
    if milliseconds is None:
        return ""
    if milliseconds >= 60_000:
        return format_duration(int(milliseconds / 1000))
    return f"{milliseconds:.0f} ms" if milliseconds < 1000 else f"{milliseconds / 1000:.1f} s"


def _bar_path(counts: Sequence[int], peak: int, below: Sequence[int] = ()) -> str:
    """Return an SVG path with one bar per count, stacked on the bars of `below`.

    Each bar has a slot of width 1, and a count of `peak` has height 100.
    """
    bars = []
    for n, (count, base) in enumerate(zip_longest(counts, below, fillvalue=0)):
        if count:
            height = 100 * count / peak
            bars.append(f"M{n} {100 - 100 * base / peak:.1f}h.7v-{height:.1f}h-.7z")
    return "".join(bars)


def _indented(payload: str) -> str:
    """Pretty-print JSON that may be truncated. It is not parsed, so numbers and keys stay exact."""
    lines, depth, previous = [""], 0, ""
    for token in _TOKENS.findall(payload):
        if token in ("}", "]"):
            depth -= 1
            if previous not in ("{", "["):
                lines.append("  " * min(depth, _MAX_INDENT))
        elif previous in ("{", "[", ","):
            lines.append("  " * min(depth, _MAX_INDENT))
        lines[-1] += token + (" " if token == ":" else "")
        depth += token in ("{", "[")
        previous = token
    return decode_escapes("\n".join(lines))
