"""The executor that runs handlers in child processes.

    worker (executor.py, process.py)
      `- watchdog (watchdog.py), one for each child
           `- child (child.py, loop.py), which runs one job at a time

The worker exchanges messages with each child on a socket (messages.py). The watchdog
reports the child's exit and kills its descendants, even if the worker itself has been killed.
On Windows, a job object does that. `system` is the module for this platform: unix.py or windows.py.

No pool library does this. In `concurrent.futures` and loky 3.7, one dead child fails the jobs of
the whole pool. Pebble 5.2 kills a timed-out child but not its descendants, and billiard 4.3 kills
them only if the child leads a process group and they stay in it. None of them stops a busy child
and its descendants when the parent gets SIGKILL.
"""

import sys

if sys.platform == "win32":
    from . import windows as _system
else:
    from . import unix as _system

system = _system  # exports the name for mypy; `__all__` would make it public
