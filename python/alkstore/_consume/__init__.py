"""The `consume()` loops, the scheduler loop, and the parts that they share with `Worker`.

This package is below the classes that users hold, and never imports `worker`.
"""
