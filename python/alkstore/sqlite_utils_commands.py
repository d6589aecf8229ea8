"""The commands `sqlite-utils alkstore …`."""

from __future__ import annotations

from argparse import Namespace
from contextlib import closing
from functools import cache
from typing import Any

import click
import sqlite_utils

from .cli.payloads import given_payload
from .engines.installers import SCHEMA_VERSION
from .errors import AlkstoreError
from .store import open as open_store
from .store import run_installer


class _Group(click.Group):
    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except AlkstoreError as error:
            raise click.ClickException(str(error)) from error


@click.group(cls=_Group)
def alkstore() -> None:
    """A durable job queue in the database"""


@cache  # click takes the arguments off a function when it makes a command of it
def commands() -> click.Group:
    # Not imported at the top: importing sqlite_utils.cli is what calls this function.
    from sqlite_utils.cli import output_options

    for listing in (stats, jobs, dead):
        alkstore.command()(output_options(listing))
    return alkstore


_database = click.argument("path", type=click.Path(dir_okay=False))
_existing = click.argument("path", type=click.Path(exists=True, dir_okay=False))


@alkstore.command()
@_database
def install(path: str) -> None:
    """Install or upgrade the schema; safe to run again"""
    found = run_installer(path, "alkstore", accept_data_loss=False)
    if found.needs_install:
        click.echo(f"{'repaired' if found.missing else 'installed'} alkstore {SCHEMA_VERSION}")
    else:
        click.echo(f"already installed: alkstore {found.version}")


@alkstore.command()
@_existing
@click.argument("queue")
@click.argument("payload")
@click.option("--delay-s", type=int, help="Seconds before the job may be claimed")
@click.option("--priority", type=int, help="Higher is claimed first; default 0")
@click.option("--expires-s", type=int, help="Seconds until the job expires")
@click.option("--max-attempts", type=int, help="Claims before the job is dead; default 3")
def enqueue(path: str, queue: str, payload: str, **options: Any) -> None:
    """Add a job and print its id; PAYLOAD is JSON, or - for stdin"""
    with open_store(path) as store:
        text = given_payload(Namespace(payload=payload), store)
        click.echo(store.queue(queue).enqueue(text, **options))


@_existing
def stats(path: str, **output: Any) -> None:
    """Jobs per queue: ready, delayed, processing, lapsed, expired, dead"""
    _show(path, "alkstore_queue_stats", None, output)


@_existing
@click.argument("queue", required=False)
def jobs(path: str, queue: str | None, **output: Any) -> None:
    """List live and dead jobs, of one queue or of all"""
    _show(path, "alkstore_jobs", queue, output)


@_existing
@click.argument("queue", required=False)
def dead(path: str, queue: str | None, **output: Any) -> None:
    """List dead jobs with their last error, of one queue or of all"""
    _show(path, "alkstore_dead_jobs", queue, output)


def _show(path: str, view: str, queue: str | None, output: dict[str, Any]) -> None:
    from sqlite_utils.cli import query

    with closing(sqlite_utils.Database(path)) as database:
        views = database.view_names()
    if "alkstore_version" not in views:
        raise click.ClickException(f"no alkstore in {path}: sqlite-utils alkstore install {path}")
    sql = f"SELECT * FROM {view} WHERE :queue IS NULL OR queue = :queue"
    click.get_current_context().invoke(
        query, path=path, sql=sql, param=[("queue", queue)], **output
    )
