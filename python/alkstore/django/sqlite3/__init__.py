"""The database engine "alkstore.django.sqlite3". See docs/reference/django.md."""
