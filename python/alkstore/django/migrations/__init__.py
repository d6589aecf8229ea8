"""Migrations for the dashboard's permissions. The queue's schema is installed by apps.py."""
