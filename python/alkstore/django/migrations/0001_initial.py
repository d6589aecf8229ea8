"""Declares the dashboard's permissions. It creates no table."""

from django.db import migrations, models


class Migration(migrations.Migration):
    initial = True

    operations = (
        migrations.CreateModel(
            name="Dashboard",
            fields=[("id", models.IntegerField(primary_key=True, serialize=False))],
            options={
                "managed": False,
                "verbose_name_plural": "dashboard",
                "base_manager_name": "objects",
                "default_permissions": (),
                "permissions": (
                    ("view_dashboard", "Can view queues, jobs and payloads"),
                    (
                        "change_dashboard",
                        "Can retry and delete jobs, and control queues and schedules",
                    ),
                ),
            },
        ),
    )
