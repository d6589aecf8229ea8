"""A Django project, for the queue that BENCH_QUEUE names."""
