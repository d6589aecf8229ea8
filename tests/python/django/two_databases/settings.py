import os

SECRET_KEY = "insecure-test-key"
INSTALLED_APPS = ["alkstore.django", "two_databases"]
ALKSTORE_DATABASE = os.environ.get("ALKSTORE_ALIAS", "jobs")

if "PGDATABASE" in os.environ:
    jobs = {"ENGINE": "two_databases.vault", "NAME": os.environ["PGDATABASE"]}
else:
    name = os.environ["SHOP_DB"]
    jobs = {"ENGINE": "django.db.backends.sqlite3", "NAME": name, "TEST": {"NAME": f"{name}.test"}}

DATABASES = {
    "default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"},
    "jobs": {**jobs, "CONN_MAX_AGE": 600},
    "same": {**jobs, "CONN_MAX_AGE": 600},
    "mirror": {**jobs, "NAME": "unused", "TEST": {"MIRROR": "jobs"}},
}
for database in DATABASES.values():
    database.setdefault("TEST", {})["DEPENDENCIES"] = []
