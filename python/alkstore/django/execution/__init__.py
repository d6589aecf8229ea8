"""Runs an attempt of a Django task, reports its end and reads its result."""
