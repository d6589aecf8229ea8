"""Parses what operators type, and formats what they read."""
