"""What `alkstore.tasks` and the Django integration share. This package is internal.

It imports neither of them. `application.AppWorker` runs an `Application`. A command declares its
options with `options.add_options`, and calls `run.run` with a function that loads the application.
A program that only enqueues imports many of these modules, and those must not import the worker.
tests/python/tasks/test_producer_imports.py lists them.
"""
