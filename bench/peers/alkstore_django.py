"""alkstore's Django backend. Like django-tasks-db, it runs one task at a time and keeps results."""

from .django_project import serve_backend

serve_backend(
    "alkstore.django",
    "alkstore.django.tasks.AlkstoreBackend",
    ["alkstore_worker"],
    ALKSTORE_HISTORY=86400,
)
