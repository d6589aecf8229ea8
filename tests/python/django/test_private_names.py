"""A worker refuses to start if Django or asgiref has renamed a private name that tasks need."""

import re
import subprocess
import sys

import pytest

import alkstore
from tests.python.helpers.django_example import database, manage, output
from tests.python.helpers.tiers import on_sqlite

__all__ = ["database", "manage"]  # fixtures

# Renames one name in the modules of both packages as they load, as a release could.
PROGRAM = r"""
import os, re, sys
from contextlib import nullcontext
from importlib.machinery import SourceFileLoader

def get_code(loader, module, original=SourceFileLoader.get_code, name=sys.argv[1]):
    if module.startswith(("django", "asgiref")) and name in (source := loader.get_source(module)):
        return compile(re.sub(rf"\b{name}\b", f"{name}_2", source), loader.path, "exec")
    return original(loader, module)

SourceFileLoader.get_code = get_code
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
import settings
settings.ALKSTORE_LIFESPANS = ["contextlib.nullcontext"]
from django.core.management import execute_from_command_line
execute_from_command_line(["manage.py", "alkstore_worker", "--burst", "--no-recovery"])
"""


@pytest.mark.slow
@pytest.mark.sampled
@on_sqlite
@pytest.mark.parametrize(
    "name", ["_return_value", "closed_in_transaction", "_live_receivers", "main_event_loop"]
)
def test_a_renamed_name_stops_the_worker_before_its_first_claim(manage, database, name):
    with alkstore.open(database) as store:
        job_id = store.queue("default").enqueue({"task": "shop.tasks.missing"})
        command = [sys.executable, "-c", PROGRAM, name]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        assert done.returncode == 1
        assert re.search(rf"attribute {name}, which (django|asgiref)\w* \d+\.\d+", done.stderr)
        assert store.queue("default").get_job(job_id).attempts == 0


IN_RUNNING_LOOP = """
import asyncio, os
os.environ.update(DJANGO_SETTINGS_MODULE="settings", DJANGO_ALLOW_ASYNC_UNSAFE="1")
import django, settings
settings.ALKSTORE_LIFESPANS = ["contextlib.nullcontext"]
django.setup()
from django.core.management import call_command
from shop.tasks import report

async def main():
    report.enqueue()
    call_command("alkstore_worker", "--burst", "--no-recovery")

asyncio.run(main())
"""


@pytest.mark.slow
@on_sqlite
def test_the_check_works_in_a_thread_with_a_running_loop(manage):
    """Playwright's sync API leaves a loop running in the thread of a test."""
    output(manage("migrate"))
    assert "Unconfirmed orders: 0" in output([sys.executable, "-c", IN_RUNNING_LOOP])
