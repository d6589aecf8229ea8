"""Monitoring and administration code that the command line and the dashboard share.

connections  opening an existing installation, and each engine's implementation of Views
views        read-only queries on the public views
dead_scan    scanning dead jobs in short statements
error_groups the text by which similar errors are grouped
bulk         batched sweep, trim and firing of schedules
bulk_jobs    batched revive, discard and cancel of the jobs that match a filter
schedules    the schedules with their tasks and next runs
id_spool     a list of job IDs that spills to disk
metrics      Prometheus metrics
http         the server for metrics and health checks
cache        sharing a query's result between concurrent requests
formatting   tables, times, JSON and escaping
durations    parsing DURATION arguments, which the runner shares too
"""
