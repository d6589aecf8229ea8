"""The model that carries the dashboard's permissions.

Django also sends `pre_migrate` only to apps that have a models module.
"""

from django.db import models


class _EmptyManager(models.Manager):
    """Finds no rows without running a query, because `dumpdata` reads unmanaged models too."""

    def get_queryset(self) -> models.QuerySet:
        return super().get_queryset().none()


class Dashboard(models.Model):
    """Has no table. Django requires every permission to belong to a model."""

    # Declared, so that the migration does not depend on the project's DEFAULT_AUTO_FIELD.
    id = models.IntegerField(primary_key=True)

    objects = _EmptyManager()

    class Meta:
        managed = False
        verbose_name_plural = "dashboard"  # the label of its link in the admin
        base_manager_name = "objects"
        default_permissions = ()
        permissions = (
            ("view_dashboard", "Can view queues, jobs and payloads"),
            ("change_dashboard", "Can retry and delete jobs, and control queues and schedules"),
        )
