"""Only for the pickles of releases 0.13.0 to 0.17.0, which name this module."""

from ..taskcore.schedules.keyed_schedules import TaskSchedule as TaskSchedule
