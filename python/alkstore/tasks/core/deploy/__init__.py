"""Stores an application's declarations, and keeps them right during a rollout or a rollback."""
