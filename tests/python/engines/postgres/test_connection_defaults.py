"""The URL, a service file and the environment override the default connection parameters."""

import gc
import warnings

import pytest

import alkstore
from alkstore._engines.postgres import connections


def effective(url, *names):
    with alkstore.open(url) as store, store.transaction() as tx:
        options = {each.keyword.decode(): each.val for each in tx.connection.pgconn.info}
    return [options[name].decode() for name in names]


def test_connect_timeout_from_the_environment(pg_url, monkeypatch):
    monkeypatch.delenv("PGCONNECT_TIMEOUT", raising=False)
    assert effective(pg_url, "connect_timeout") == ["10"]
    monkeypatch.setenv("PGCONNECT_TIMEOUT", "33")
    monkeypatch.setenv("PGAPPNAME", "shop")
    assert effective(pg_url, "connect_timeout", "application_name") == ["33", "shop"]
    assert effective(f"{pg_url}?connect_timeout=44", "connect_timeout") == ["44"]


@pytest.mark.parametrize("named_in", ["url", "environment"])
def test_a_service_file_overrides_the_defaults(pg_url, tmp_path, monkeypatch, named_in):
    services = tmp_path / "services"
    services.write_text("[shop]\nconnect_timeout=55\nkeepalives_idle=66\n")
    monkeypatch.setenv("PGSERVICEFILE", str(services))
    monkeypatch.setenv("PGCONNECT_TIMEOUT", "33")
    if named_in == "url":
        pg_url += "?service=shop"
    else:
        monkeypatch.setenv("PGSERVICE", "shop")
    names = ("connect_timeout", "keepalives_idle", "keepalives_count")
    assert effective(pg_url, *names) == ["55", "66", "3"]


def test_invalid_settings_are_reported(pg_url, monkeypatch):
    with pytest.raises(alkstore.Unavailable, match="service"):
        alkstore.open(f"{pg_url}?service=missing")
    monkeypatch.setenv("PGCONNECT_TIMEOUT", "soon")
    with pytest.raises(alkstore.Unavailable, match="connect_timeout"):
        alkstore.open(pg_url)


def test_an_open_connection_is_collected_without_a_warning(pg_url):
    gc.collect()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        connections.connect(connections.parameters(pg_url))
        gc.collect()
    assert caught == []
