"""The subcommands of `alkstore`, one module for each group of related commands.

Each module has a function `register(commands)` that declares its commands with `add_command`.
"""

# The commands of each module, so that a command imports only its own.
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
    "change_jobs": ("enqueue", "cancel", "revive", "discard", "reschedule", "set-payload"),
    "queues": ("sweep", "pause", "resume", "limit", "history", "dead-notice"),
    "erase": ("purge-history", "erase-tenant"),
    "schedules": (
        *("schedule", "unschedule", "schedules", "trigger-schedule"),
        *("pause-schedule", "resume-schedule", "run-schedules"),
    ),
    "streams": ("streams", "tail", "publish", "trim"),
    "metrics": ("metrics",),
}

# The sections of `alkstore --help`.
GROUPS = {
    "workers": ("worker", "work", "workers", "end-claims"),
    "setup": ("install", "sql", "move"),
    "monitoring": ("doctor", "stats", "tasks", "web", "metrics", "locks"),
    "jobs": ("enqueue", "jobs", "get", "wait", "reschedule", "set-payload", "cancel"),
    "dead jobs": ("dead", "revive", "discard", "dead-notice"),
    "queues": ("pause", "resume", "limit", "history"),
    "cleanup": ("sweep", "purge-history", "erase-tenant"),
    "schedules": (
        *("schedules", "schedule", "unschedule", "trigger-schedule"),
        *("pause-schedule", "resume-schedule", "run-schedules"),
    ),
    "streams": ("streams", "publish", "tail", "trim"),
}
