"""Runs Django's tasks in the process that enqueues them."""
