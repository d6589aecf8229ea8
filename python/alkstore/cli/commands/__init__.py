"""The subcommands of `alkstore`, one module for each group of related commands.

Each module has a function `register(commands)` that declares its commands with `add_command`.
"""

from . import (
    change_jobs,
    enqueue,
    installation,
    list_jobs,
    metrics,
    queues,
    schedules,
    status,
    streams,
    web,
    work,
    workers,
)

# `alkstore --help` lists the commands in this order.
COMMAND_MODULES = (
    installation,
    work,
    workers,
    status,
    web,
    list_jobs,
    enqueue,
    change_jobs,
    queues,
    schedules,
    streams,
    metrics,
)
