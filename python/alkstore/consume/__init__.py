"""The loops behind `Queue.consume` and `Stream.consume`, and the parts that `Worker` shares.

This package is below the classes that users hold, and never imports `worker`.
"""
