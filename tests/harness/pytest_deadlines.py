"""A pytest plugin that enforces pytest-timeout's limits with a watchdog instead of a signal."""

from collections.abc import Generator

import pytest
from pytest_timeout import Settings

from tests.harness.watchdog import Watchdog

_WATCHDOG = pytest.StashKey[Watchdog]()


@pytest.hookimpl(wrapper=True)
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, int, int]:
    with Watchdog() as config.stash[_WATCHDOG]:
        return (yield)


def pytest_timeout_set_timer(item: pytest.Item, settings: Settings) -> bool:
    item.config.stash[_WATCHDOG].start(item.nodeid, settings.timeout)
    return True


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Cancel only here: pytest-timeout cancels at a failure, after which a teardown can hang."""
    try:
        return (yield)
    finally:
        item.config.stash[_WATCHDOG].cancel()


def pytest_enter_pdb(config: pytest.Config) -> None:
    config.stash[_WATCHDOG].cancel()
