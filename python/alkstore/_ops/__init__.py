"""Monitoring and administration code that the command line and the dashboard share."""
