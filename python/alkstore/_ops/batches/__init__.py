"""Describes batches, and runs a parent whose child has failed."""
