"""A Django project that keeps alkstore in a second database. test_connection.py runs its tests."""
