"""The worker command of `alkstore.tasks` and of Django. This package is internal.

`application.AppWorker` runs an `Application`. A command declares its options with
`options.add_options`, and calls `run.run` with a function that loads the application.
"""
