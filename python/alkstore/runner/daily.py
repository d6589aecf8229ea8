"""Only for the pickles of releases 0.7.0 to 0.9.0, which name this module."""

from ..taskcore.schedules.calendars import Daily as Daily
