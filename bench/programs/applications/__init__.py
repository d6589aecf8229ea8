"""The programs of `python -m bench applications`. Every queue keeps its default options.

A queue's module has `prepare(jobs)`, which creates its tables and a backlog. Where the rows need
them, it also has `enqueue(value)`, and `call(number)`, which waits for the job's result.
"""
