"""The subcommands of `alkstore`, one module for each group of related commands.

Each module has a function `register(commands)` that declares its commands with `add_command`.
"""

# The commands of each module, so that a command imports only its own. `alkstore --help` lists them
# in this order.
MODULES = {
    "installation": ("sql", "install", "move"),
    "work": ("work",),
    "workers": ("worker", "workers", "end-claims"),
    "status": ("doctor", "stats", "locks"),
    "tasks": ("tasks",),
    "web": ("web",),
    "list_jobs": ("jobs", "dead"),
    "get_job": ("get",),
    "wait": ("wait",),
    "change_jobs": ("enqueue", "cancel", "revive", "discard", "reschedule"),
    "queues": ("sweep", "pause", "resume", "limit", "history", "dead-notice"),
    "erase": ("purge-history", "erase-tenant"),
    "schedules": (
        *("schedule", "unschedule", "schedules", "trigger-schedule"),
        *("pause-schedule", "resume-schedule", "run-schedules"),
    ),
    "streams": ("streams", "tail", "publish", "trim"),
    "metrics": ("metrics",),
}
