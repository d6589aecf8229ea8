"""An attempt at a task, with its middleware, its result and the `on_dead` hook."""
