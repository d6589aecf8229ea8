"""django-tasks-db, whose worker runs one task at a time."""

from .django_project import serve_backend

serve_backend(
    "django_tasks_db", "django_tasks_db.DatabaseBackend", ["db_worker", "--no-startup-delay"]
)
