"""The subcommands of `alkstore`, one module per command or closely related group.

Each module has a function `register(commands)` that declares its commands with `add_command`.
Most modules are named after their command. These hold several, or have a longer name:

    get_job         get
    list_jobs       jobs, dead
    pause_resume    pause, resume
    revive_discard  revive, discard
    schedules       schedule, unschedule, schedules, run-schedules
    streams         streams, tail, publish, trim
    workers         worker, workers
"""

from . import (
    cancel,
    doctor,
    enqueue,
    get_job,
    install,
    list_jobs,
    locks,
    metrics,
    move,
    pause_resume,
    revive_discard,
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
    cancel,
    sweep,
    pause_resume,
    revive_discard,
    schedules,
    locks,
    streams,
    metrics,
    move,
)
