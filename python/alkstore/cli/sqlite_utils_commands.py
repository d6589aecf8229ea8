"""The `sqlite-utils alkstore` subcommands: install, enqueue, stats, jobs, dead and limits."""

from argparse import ArgumentTypeError
from collections.abc import Callable
from functools import cache
from typing import Any

import click
lazy from sqlite_utils.cli import output_options, query  # that module calls commands()

from .._engines.installers import SCHEMA_VERSION
from .._ops.connections import connect_views
from .._ops.jobs.job_filter import JobFilter
from .._ops.jobs.job_search import find_pages
from .._ops.text.durations import duration
from .._ops.text.timestamps import timestamp
from ..errors import AlkstoreError
from ..store import open as open_store
from ..store import run_installer
from .payloads import enqueue_lines, read_payload, refuse_job_row

_PAGE_SIZE = 1000


class _Group(click.Group):
    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except AlkstoreError as error:
            raise click.ClickException(str(error)) from error


@click.group(cls=_Group)
def alkstore() -> None:
    """Manage alkstore, a durable job queue in the database"""


# click consumes a function's options when it creates the command, so this must run only once.
@cache
def commands() -> click.Group:
    for listing in (stats, jobs, dead, limits):
        alkstore.command()(output_options(listing))
    return alkstore


def _parsed_option(
    flag: str, parse: Callable[[str], object], metavar: str, help: str
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Declare an option that is read by one of the parsers of the `alkstore` command."""

    def convert(context: click.Context, option: click.Parameter, text: str | None) -> object:
        try:
            return None if text is None else parse(text)
        except ArgumentTypeError as error:
            raise click.BadParameter(str(error)) from None

    return click.option(flag, callback=convert, metavar=metavar, help=help)


_database_path = click.argument("path", type=click.Path(dir_okay=False))
_existing_database_path = click.argument("path", type=click.Path(exists=True, dir_okay=False))


@alkstore.command()
@_database_path
def install(path: str) -> None:
    """Install or upgrade alkstore; safe to run again"""
    inspection = run_installer(path, "alkstore", accept_data_loss=False)
    if inspection.missing:
        click.echo(f"repaired alkstore {SCHEMA_VERSION}")
    elif inspection.version is None:
        click.echo(f"installed alkstore {SCHEMA_VERSION}")
    elif inspection.needs_install:
        click.echo(f"upgraded alkstore from {inspection.version} to {SCHEMA_VERSION}")
    else:
        click.echo(f"already installed: alkstore {inspection.version}")


@alkstore.command()
@_existing_database_path
@click.argument("queue")
@click.argument("payload")
@click.option("--lines", is_flag=True, help="Read JSON Lines and enqueue one job per line")
@_parsed_option("--delay-s", duration, "DURATION", "Delay before the job can run, such as 90 or 5m")
@_parsed_option("--run-at", timestamp, "TIME", "Earliest time to run, in ISO 8601; UTC by default")
@click.option("--priority", type=int, help="Higher priorities are claimed first (default: 0)")
@_parsed_option("--expires-s", duration, "DURATION", "Time until the job expires, such as 7d")
@click.option("--max-attempts", type=int, help="Attempts before the job is dead (default: 3)")
def enqueue(path: str, queue: str, payload: str, lines: bool, **options: Any) -> None:
    """Enqueue a job and print its ID

    PAYLOAD is JSON, or - to read standard input. Queue options set in your code do not apply here.

    Example: sqlite-utils alkstore enqueue app.db emails '{"to": 7}'
    """
    if options["run_at"] is not None and options["delay_s"] is not None:
        raise click.UsageError("--run-at cannot be combined with --delay-s: pass only one of them")
    with open_store(path) as store:
        if lines:
            for job_id in enqueue_lines(store, store.queue(queue), payload, options):
                click.echo(job_id)
        else:
            text = refuse_job_row(read_payload(payload, store))
            click.echo(store.queue(queue).enqueue(text, **options))


@_existing_database_path
def stats(path: str, **output: Any) -> None:
    """Show the job counts of each queue"""
    _print_view(path, "alkstore_queue_stats", None, output)


@_existing_database_path
@click.argument("queue", required=False)
def jobs(path: str, queue: str | None, **output: Any) -> None:
    """List waiting, running and dead jobs, optionally only those in QUEUE"""
    _print_jobs(path, "alkstore_jobs", JobFilter(queue), output)


@_existing_database_path
@click.argument("queue", required=False)
def dead(path: str, queue: str | None, **output: Any) -> None:
    """List dead jobs with their last error, optionally only those in QUEUE"""
    _print_jobs(path, "alkstore_dead_jobs", JobFilter(queue, "dead"), output)


@_existing_database_path
@click.argument("queue", required=False)
def limits(path: str, queue: str | None, **output: Any) -> None:
    """List concurrency and rate limits, optionally only those of QUEUE"""
    _print_view(path, "alkstore_limits", queue, output)


def _print_view(path: str, view: str, queue: str | None, output: dict[str, Any]) -> None:
    sql = f"SELECT * FROM {view} WHERE :value IS NULL OR queue = :value"
    with connect_views(path, "alkstore"):  # it checks the installation
        pass  # sqlite-utils may use another SQLite library, so this connection must close first
    _print_query(path, sql, queue, output)


def _print_jobs(path: str, view: str, filter: JobFilter, output: dict[str, Any]) -> None:
    """Print the rows of a view for the matching jobs, in the order of `alkstore jobs`."""
    with connect_views(path, "alkstore") as views:
        pages = find_pages(views, filter, page_size=_PAGE_SIZE)
        job_ids = ",".join({str(job["job_id"]): None for page in pages for job in page.jobs})
    # The literal list lets SQLite look up the jobs, and CROSS JOIN keeps the IDs in the outer loop.
    sql = f"""
        SELECT j.* FROM json_each(:value) i
        CROSS JOIN (SELECT * FROM {view} WHERE job_id IN ({job_ids})) j ON j.job_id = i.value
        ORDER BY i.key"""
    _print_query(path, sql, f"[{job_ids}]", output)


def _print_query(path: str, sql: str, value: str | None, output: dict[str, Any]) -> None:
    """Let sqlite-utils run the query, because only its own commands apply its output options."""
    click.get_current_context().invoke(
        query, path=path, sql=sql, param=[("value", value)], **output
    )
