"""The management commands. `alkstore_worker` runs a worker and a scheduler."""
