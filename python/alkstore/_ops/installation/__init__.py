"""Builds the installers, and moves and inspects installations."""
