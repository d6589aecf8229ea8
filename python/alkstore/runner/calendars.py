"""Only for the pickles of releases 0.10.0 to 0.17.0, which name this module."""

from ..taskcore.schedules.calendars import Cron as Cron
from ..taskcore.schedules.calendars import Daily as Daily
