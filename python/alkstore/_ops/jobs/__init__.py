"""Finds, counts and changes jobs."""
