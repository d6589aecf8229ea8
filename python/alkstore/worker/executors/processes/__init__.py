"""The executor that runs handlers in child processes.

    worker (executor.py, process.py)
      `- watchdog (watchdog.py), one for each child
           `- child (child.py, loop.py), which runs one job at a time

The worker exchanges messages with each child on a socket (messages.py). The watchdog
reports the child's exit and kills its descendants, even if the worker itself has been killed.
"""
