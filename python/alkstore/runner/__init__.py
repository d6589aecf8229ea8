"""Runs an application's worker and scheduler as a command. This package is internal.

It imports neither the tasks layer nor Django. A command declares its options with
`options.add_options`, and calls `run.run` with a function that loads its `Application`.
"""
