"""Only for the pickles of releases 0.11.0 to 0.17.0, which name this module."""

from ..taskcore.execution.dead_jobs import DeadJob as DeadJob
