"""What `alkstore.tasks` and the Django integration share. This package is internal.

A program that only enqueues imports many of these modules, which therefore must not import the
worker. `alkstore.django` groups its private modules under the same names.
"""
