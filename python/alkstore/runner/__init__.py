"""What `alkstore.tasks` and the Django integration share. This package is internal.

It imports neither of them. `application.AppWorker` runs an `Application`. A command declares its
options with `options.add_options`, and calls `run.run` with a function that loads the application.
Producers import only `attempts`, `calendars` and `declarations`, which must not import the worker.
"""
