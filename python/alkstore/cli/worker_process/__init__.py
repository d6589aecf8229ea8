"""A worker's process: options, logs, signals and reloading."""
