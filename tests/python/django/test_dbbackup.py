"""A system check fails if django-dbbackup would leave out the jobs, and its hint is the cure."""

import re
import sys
from pathlib import Path

import pytest

import alkstore
from alkstore.testing import enqueued
from tests.python.helpers.django_example import output

pytestmark = pytest.mark.slow

SETTINGS = """
INSTALLED_APPS = ["alkstore.django", "dbbackup"]
DATABASES = {"default": {"ENGINE": "alkstore.django.sqlite3", "NAME": "app.db"}}
STORAGES = {
    "dbbackup": {
        "BACKEND": "django.core.files.storage.FileSystemStorage",
        "OPTIONS": {"location": "backups"},
    }
}
"""
COMPARISON = """
from dbbackup.db.base import CONNECTOR_MAPPING
from django.core.checks import run_checks
from django.db import connection
from django.test import override_settings

def hints(engine, **settings):
    connection.settings_dict["ENGINE"] = engine
    with override_settings(**settings):
        return [each.hint for each in run_checks(tags=["alkstore"]) if each.id == "alkstore.E019"]

for engine, connector in CONNECTOR_MAPPING.items():
    if ".sqlite." in connector or ".postgresql." in connector:
        assert not hints(engine), engine
connector = CONNECTOR_MAPPING["django.db.backends.postgresql"]
assert connector in hints("shop.database")[0]
assert hints("shop.database", DBBACKUP_CONNECTORS={"other": {"CONNECTOR": connector}})
assert not hints("shop.database", DBBACKUP_CONNECTORS={"default": {"CONNECTOR": connector}})
assert not hints("shop.database", DBBACKUP_DATABASES=["other"])
assert not hints("shop.database", INSTALLED_APPS=["alkstore.django"])
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def manage(settings, *arguments):
    Path("settings.py").write_text(SETTINGS + settings)
    return output([sys.executable, "-m", "django", *arguments, "--settings=settings"])


def test_the_setting_in_the_error_makes_a_backup_restore_the_jobs():
    with alkstore.open("app.db") as store:
        store.queue("emails").enqueue("renewal")
    with pytest.raises(AssertionError, match=r"alkstore\.E019") as refusal:
        manage("", "dbbackup")
    assert not Path("backups").exists()

    setting = re.findall(r"DBBACKUP_CONNECTOR_MAPPING = \{.*?\}", str(refusal.value))[0]
    manage(setting, "dbbackup")
    with alkstore.open("app.db") as store:
        assert store.queue("emails").claim_one("worker").ack()
    manage(setting, "dbrestore", "--noinput")
    with alkstore.open("app.db") as store:
        assert enqueued(store, "emails") == ["renewal"]


def test_only_an_engine_without_a_connector_gets_the_error():
    postgres = "DATABASES['default']['ENGINE'] = 'django.db.backends.postgresql'"
    manage(postgres, "shell", "-c", COMPARISON)
