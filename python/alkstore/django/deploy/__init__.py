"""Checks the project, installs the schema and describes the project to the worker."""
