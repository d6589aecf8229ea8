"""Declares what app_tasks declares on its App."""

import os
from typing import Any

from psycopg.conninfo import conninfo_to_dict

from tests.model.tenants import base_queue, is_tenant
from tests.torture.app_tasks import LIMITS, QUEUES, SHARED_LIMITS


def database(url: str) -> dict[str, Any]:
    options: dict[str, Any]
    if url.startswith("postgresql:"):
        options = conninfo_to_dict(url, connect_timeout=10)
        engine, name = "postgresql", options.pop("dbname")
    else:
        engine, name, options = "sqlite3", url, {"transaction_mode": "IMMEDIATE", "timeout": 2}
    return {"ENGINE": f"django.db.backends.{engine}", "NAME": name, "OPTIONS": options}


DATABASES = {"default": database(os.environ["ALKSTORE_URL"]) | {"CONN_MAX_AGE": None}}
SECRET_KEY = "torture"
INSTALLED_APPS = ["alkstore.django", "tests.torture.django_project"]
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend", "QUEUES": list(QUEUES)}}

ALKSTORE_INHERIT_TENANT = True
ALKSTORE_HISTORY = 2**31 - 1
ALKSTORE_LIFESPANS = ["tests.torture.app_tasks.open_journal"]
ALKSTORE_LIMITS = {
    name: [{"shared": True, **limit._asdict()}] for name, limit in SHARED_LIMITS.items()
}
for name, limit in LIMITS.items():
    ALKSTORE_LIMITS[base_queue(name)].append({"per_tenant": is_tenant(name), **limit._asdict()})
