"""What `alkstore.tasks` and the Django integration share. This package is internal.

Its parts import only those before them: declarations, schedules, execution, enqueue, deploy and
inline. A program that only enqueues imports many of these modules, which therefore must not import
the worker.
"""
