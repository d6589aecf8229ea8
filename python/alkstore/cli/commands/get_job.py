"""The `get` command, which shows the details of one job."""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Iterator

from ...calls.arguments import integer
from ...ops.formatting import format_utc, json_line, printable, relative_time
from ...ops.views import Row
from ..database import open_views
from ..errors import NotFoundError
from ..listing import without_now
from ..queue_names import describe_queue, queue_name
from ..shared_arguments import Subparsers, add_command, add_job, add_json, add_url


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "get",
        _get,
        "show the details, full payload and error of one job",
        ["alkstore get emails 7", "alkstore get emails 7 --json | jq -r .payload"],
        grant="viewer",
    )
    add_job(command)
    add_json(command, "one object")
    add_url(command)


def _get(options: argparse.Namespace) -> Iterable[str]:
    queue = queue_name(options)
    with open_views(options) as views:
        job = views.job(queue, integer("job_id", options.job_id))
    if job is None:
        raise NotFoundError(f"no job {options.job_id} in {describe_queue(options)}")
    return [json_line(without_now(job)) if options.json else "\n".join(_detail_lines(job))]


def _detail_lines(job: Row) -> Iterator[str]:
    """Yield the lines that describe a job, labeled with the view's column names."""
    fields = without_now(job)
    texts = {name: fields.pop(name) for name in ("retry_error", "last_error", "payload")}
    condition = fields.pop("condition")
    if condition != fields["state"]:
        fields["state"] += f", {condition}"
    released = fields.pop("released")
    fields["attempts"] = f"{fields['attempts'] - released} of {fields.pop('max_attempts')}"
    if released:
        fields["attempts"] += f" (plus {released} released)"
    shown = {name: value for name, value in fields.items() if value is not None}
    width = max(map(len, shown))
    for name, value in shown.items():
        if name.endswith("_at"):
            value = f"{format_utc(value)}, {relative_time(value, job['now'])}"
        yield f"{name:<{width}}  {printable(str(value))}"
    for name, text in texts.items():
        if text is not None:
            yield f"\n{name}"
            yield from map(printable, text.split("\n"))
