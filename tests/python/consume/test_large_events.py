"""Stream.consume with events that fit in memory one at a time, but not as a batch."""

import os
import subprocess
import sys

import pytest

from tests.python.helpers.platforms import needs_linux

pytestmark = pytest.mark.slow

# The limit is set at the first event, when the consumer's threads have their stacks.
SHORT_OF_MEMORY = """
import resource, sys
import alkstore

stop = alkstore.StopToken()
with alkstore.open(sys.argv[1]) as store:
    for event in store.stream("s").consume("c", stop=stop):
        print(len(event.payload_text), flush=True)
        if event.payload_text == "1":
            input()
            with open("/proc/self/statm") as statm:
                limit = int(statm.read().split()[0]) * resource.getpagesize() + 20_000_000
            resource.setrlimit(resource.RLIMIT_AS, (limit, limit))
        elif event.payload_text == "22":
            stop.set()
"""


@needs_linux("a memory limit")
def test_a_batch_that_exceeds_the_memory_is_read_in_parts(store, target):
    store.stream("s").publish(1)
    with subprocess.Popen(
        [sys.executable, "-c", SHORT_OF_MEMORY, target],
        env=os.environ | {"MALLOC_ARENA_MAX": "1"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as consumer:
        try:
            assert consumer.stdout.readline() == "1\n"
            store.stream("s").publish_batch([*["x" * 999_998] * 30, 22])
            sizes, _ = consumer.communicate("\n", timeout=60)
        finally:
            consumer.kill()
    assert sizes.split() == [*["1000000"] * 30, "2"]
