"""The database engine "alkstore.django.sqlite3". See docs/operations/django.md."""
