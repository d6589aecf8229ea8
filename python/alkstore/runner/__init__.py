"""Runs an application's worker and scheduler as a command. This package is internal.

It imports neither the tasks layer nor Django. Each of them describes itself as an `Application`.
"""
