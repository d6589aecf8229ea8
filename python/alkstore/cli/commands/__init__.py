"""The subcommands of `alkstore`, one module per command or closely related group.

Each module has a function `register(commands)` that declares its commands with `add_command`.
Most modules are named after their command. These hold several, or have a longer name:

    change_jobs     revive, discard, cancel
    get_job         get
    list_jobs       jobs, dead
    pause_resume    pause, resume
    schedules       schedule, unschedule, schedules, run-schedules
    streams         streams, tail, publish, trim
    workers         worker, workers
"""

from . import (
    change_jobs,
    doctor,
    enqueue,
    get_job,
    install,
    limit,
    list_jobs,
    locks,
    metrics,
    move,
    pause_resume,
    schedules,
    sql,
    stats,
    streams,
    sweep,
    web,
    work,
    workers,
)

# `alkstore --help` lists the commands in this order.
COMMAND_MODULES = (
    sql,
    install,
    work,
    workers,
    doctor,
    stats,
    web,
    list_jobs,
    get_job,
    enqueue,
    change_jobs,
    sweep,
    pause_resume,
    limit,
    schedules,
    locks,
    streams,
    metrics,
    move,
)
