"""Periodic tasks: their calendars, and how their schedules are stored and maintained."""
