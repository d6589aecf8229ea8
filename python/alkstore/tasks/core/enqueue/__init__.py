"""How calls of tasks become jobs, batches and continuations."""
