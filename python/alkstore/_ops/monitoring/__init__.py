"""The doctor's findings, statistics and metrics."""
