"""Tests of the system checks. test_django.py runs them inside examples/django."""

from datetime import timedelta
from unittest.mock import patch

from django.db import connection
from django.db.utils import ConnectionHandler
from django.test import SimpleTestCase, override_settings

from alkstore.django.deploy.checks import check_settings


def found(**backend):
    backend = {"BACKEND": "alkstore.django.tasks.AlkstoreBackend", **backend}
    with override_settings(TASKS={"default": backend}):
        messages = check_settings()
    assert all(message.hint for message in messages)
    return [message.id.removeprefix("alkstore.") for message in messages]


class Checks(SimpleTestCase):
    def test_valid_settings(self):
        assert check_settings() == []
        options = {
            "max_attempts": None,
            "backoff_base_s": 0.5,
            "visibility_timeout_s": timedelta(1),
        }
        assert found(OPTIONS=options, QUEUES=[]) == []

    def test_invalid_options_are_errors(self):
        assert found(OPTIONS={"max_retries": 3, "max_attempts": 0}) == ["E005", "E006"]
        assert found(OPTIONS={"backoff_base_s": "5s"}) == found(OPTIONS=None) == ["E006"]
        assert [found(OPTIONS={"timeout_s": each}) for each in (0.5, 0)] == [[], ["E006"]]

    def test_invalid_queues_are_a_warning(self):
        assert found(QUEUES="emails") == found(QUEUES=["emails", ""]) == ["W007"]

    def test_the_name_must_be_able_to_start_a_schedules_name(self):
        for name in ("shop", None, "", 7, "__alkstore_shop", "x" * 300):
            with override_settings(ALKSTORE_NAME=name):
                assert found() == ([] if name in ("shop", None) else ["E016"])

    def test_valid_limits(self):
        ALKSTORE_LIMITS = {"emails": {"concurrency": 3, "rate": 100, "per_s": 60}}
        with override_settings(ALKSTORE_LIMITS=ALKSTORE_LIMITS):
            assert found(QUEUES=["emails"]) == found(QUEUES=[]) == []
            assert found(BACKEND="missing.Backend") == []
            assert found(QUEUES=["email"]) == ["W009"]
        both = [{"shared": True, "rate": 10}, {"per_tenant": True, "rate": 2}]
        with override_settings(ALKSTORE_LIMITS={"emails": both}):
            assert (found(QUEUES=["emails"]), found(QUEUES=["email"])) == ([], ["W009"])
        with override_settings(ALKSTORE_LIMITS={"removed": {}}):
            assert found() == []

    def test_invalid_limits(self):
        for limits, problem in [
            (["emails"], "ALKSTORE_LIMITS must be a dict, not ['emails']"),
            ({"emails": 10}, "ALKSTORE_LIMITS['emails'] must be a dict, not 10"),
            ({"emails": {"RATE": 10}}, "has the unknown key 'RATE'"),
            ({"emails": {"rate": "10/m"}}, "rate must be an integer, not '10/m'"),
            ({"emails": {"per_s": 60}}, "there is no rate"),
            ({"emails": {"per_tenant": {"rate": 1}}}, "per_tenant must be True or False"),
            ({"emails": [{"rate": 1}, {"concurrency": 1}]}, "has two limits for queue 'emails'"),
            ({"emails": {"shared": True, "per_tenant": True}}, "declare two limits"),
            ({"emails": []}, "must be a dict, not []"),
            ({"": {"rate": 1}}, "ALKSTORE_LIMITS[''] is invalid"),
            ({7: {"rate": 1}}, "ALKSTORE_LIMITS[7] is invalid"),
        ]:
            with override_settings(ALKSTORE_LIMITS=limits):
                assert found() == ["E008"]
                assert problem in check_settings()[0].msg

    def test_history(self):
        ALKSTORE_HISTORY = timedelta(days=7)
        for history, expected in [
            (ALKSTORE_HISTORY, []),
            (None, []),
            ({"emails": 60, "removed": None}, []),
            ({"email": 60}, ["W011"]),
            *((each, ["E010"]) for each in ("7d", 0, True, ["emails"], {"": 60}, {"emails": {}})),
        ]:
            with override_settings(ALKSTORE_HISTORY=history):
                assert found(QUEUES=["emails"]) == expected, history

    def test_an_unknown_alias_is_an_error(self):
        with override_settings(ALKSTORE_DATABASE="jobs"):
            assert found() == ["E001"]

    def test_an_unsupported_database_is_an_error_only_with_a_backend(self):
        with patch.object(connection, "vendor", "mysql"):
            assert found() == ["E002"]
            assert found(BACKEND="missing.Backend") == ["W002"]
        with patch.object(connection, "vendor", "unknown"):
            assert found() == ["W002"]

    def test_deferred_transactions_on_sqlite_are_a_warning(self):
        with patch.dict(connection.settings_dict, NAME="shop.db", OPTIONS={}):
            assert found() == (["W004"] if connection.vendor == "sqlite" else [])

    def test_reusing_sqlite_connections_is_recommended(self):
        standard = {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}
        standard["OPTIONS"] = {"transaction_mode": "IMMEDIATE"}
        for changes, expected in [
            ({}, ["I015"]),
            ({"ENGINE": "alkstore.django.sqlite3"}, []),
            ({"CONN_MAX_AGE": 600}, []),
            ({"CONN_MAX_AGE": None}, []),
            ({"NAME": ":memory:"}, []),
        ]:
            databases = ConnectionHandler({"default": standard | changes})
            with patch("alkstore.django.deploy.checks.connections", databases):
                assert found() == expected, changes
