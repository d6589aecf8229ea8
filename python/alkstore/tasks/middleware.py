"""Only for the pickles of releases 0.7.0 to 0.14.0, which name this module."""

from ..taskcore.execution.middleware import TaskContext as TaskContext
