"""docs/reference/python.md is complete, and shows the signatures that users see."""

import re
from importlib import import_module

import pytest

import alkstore
from docs.site import python_reference as generator
from tests.releases.surface import python as public

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def reference():
    return generator.Reference()


def test_every_public_name_and_member_is_listed(reference):
    expected = set()
    for key in public.surface(public.public_paths()):
        module, _, name = key.split()[1].partition(":")
        if "." in name:
            expected.add(name)
        elif name not in alkstore.__all__ or name in getattr(import_module(module), "__all__", ()):
            expected.add(f"{module}.{name}")
    assert {"Queue.enqueue", "AsyncStore.schedule", "alkstore.testing.drain"} <= expected
    missing = [name for name in expected if ".__" not in name and f"`{name}`" not in reference.text]
    assert not missing, f"add {sorted(missing)} to TOPICS in docs/site/python_reference.py"


def test_every_public_name_and_member_has_a_docstring(reference):
    assert reference.undocumented == []


def test_missing_docstrings_are_reported(monkeypatch):
    monkeypatch.setattr(alkstore.install, "__doc__", None)
    monkeypatch.setattr(alkstore.Queue.cancel, "__doc__", None)
    generator.api._own_members.cache_clear()
    try:
        assert {"alkstore.install", "Queue.cancel"} <= set(generator.Reference().undocumented)
    finally:
        generator.api._own_members.cache_clear()


def test_signatures_are_those_that_users_see(reference):
    for text in [
        "cancel(job_id: int, *, tx: Tx = None) -> bool",
        "claim_one(worker_id: str, *, tx: Tx = None) -> JobHandle | None",
        "lock(name: str, ttl_s: Duration, *, wait_s: Duration = 0) -> AbstractContextManager[Lock]",
        "transaction() -> AbstractContextManager[Transaction]",
        "    serial_key: str = None,\n) -> int | None",
        "with `await`: [`AsyncQueue.enqueue`](#queueenqueue)",
        "with `async for`: [`AsyncQueue.consume`](#queueconsume)",
        "with `async with`: [`AsyncStore.lock`](#storelock)",
        "As described above: [`AsyncStore.queue`](#storequeue)",
    ]:
        assert text in reference.text
    internal = (
        r"\b(?:Call|Operation|UntilStopped|BaseStore|Unpack|QueueBase)\[|\b(?:SyncTx|AsyncTx)\b"
    )
    assert re.findall(internal, reference.text) == []


def test_every_link_leads_to_one_heading(reference):
    headings = re.findall(r"^#+ (.*)", reference.text, re.MULTILINE)
    anchors = [re.sub(r"[./`]", "", heading).lower().replace(" ", "-") for heading in headings]
    assert len(anchors) == len(set(anchors))
    assert set(re.findall(r"\]\(#(.*?)\)", reference.text)) <= set(anchors)
