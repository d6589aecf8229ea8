"""Runs an application's worker and scheduler as a command. This package is internal.

It imports neither the tasks layer nor Django. A command declares its options with
`options.add_options`, and calls `run.run` with a function that loads its `Application`.

application   what the runner needs to know about an application
declarations  checking the options and limits that an application declares
attempts      checking a job's payload, the current job, and logging its attempts
options       the command-line options
run           loading the application and running its worker
limits        storing the declared limits before the worker starts
scheduling    running the scheduler beside the worker
periodic      storing periodic tasks as schedules
calendars     Daily and Cron, which compute run times
timers        the jobs through which earlier releases enqueued periodic tasks
health        the HTTP endpoints for liveness and readiness
output        logging and the buffering of standard output
termination   signals, and exiting although a handler is still running
reload        restarting the worker when a Python file changes
"""
