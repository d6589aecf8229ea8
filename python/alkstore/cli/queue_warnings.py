"""Warnings that a command has changed a queue that is paused, or that nothing uses."""

import argparse
from contextlib import suppress

from .._ops.jobs.job_order import has_tenants
from .._ops.pauses import describe_pause, paused_queues, pausing
from .._ops.text.invocation import as_invoked
from .._ops.views import Views
from .arguments import describe_queue, open_views, queue_name
from .errors import expected_errors
from .output import warn

_RECORDED_QUEUES = """
SELECT queue FROM alkstore.workers UNION SELECT queue FROM alkstore.activity
UNION SELECT queue FROM alkstore.schedules"""
_HAS_JOBS = "SELECT 1 FROM alkstore.jobs WHERE queue = %s LIMIT 1"
_HAS_HISTORY = "SELECT 1 FROM alkstore.job_history WHERE queue = %s LIMIT 1"


def warn_if_paused(views: Views, queue: str) -> None:
    """Warn if a pause keeps the jobs of a queue or tenant from running."""
    if pauses := pausing(queue, paused_queues(views)):
        warn(describe_pause(pauses))


def warn_if_unknown_queue(options: argparse.Namespace) -> None:
    """Warn if the queue shows no sign of use. A role that cannot read the views gets no warning."""
    queue = queue_name(options)
    with suppress(*expected_errors()), open_views(options) as views:
        recorded = {name for (name,) in views.rows(_RECORDED_QUEUES, ())}
        if queue in recorded or has_tenants(views, queue):
            return
        if not any([*views.rows(sql, (queue,))] for sql in (_HAS_JOBS, _HAS_HISTORY)):
            advice = as_invoked("check the name with `alkstore stats`")
            warn(f"{describe_queue(options)} has no jobs or workers; {advice}")
