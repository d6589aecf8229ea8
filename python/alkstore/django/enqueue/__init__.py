"""Turns calls of Django's tasks into jobs."""
