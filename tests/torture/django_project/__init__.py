"""The workload of the App round as a Django project."""
