"""The previous release keeps working: its package, its running workers and its reference pages."""

import re

import pytest

import alkstore
from tests.harness.releases import ROOT, read_file, releases
from tests.python.helpers.releases import run_release
from tests.releases import reference
from tests.torture.upgrade import Outcome, upgrade

pytestmark = pytest.mark.slow

PREVIOUS = releases()[-1]

# What this version deliberately takes from the previous one's reference, as the test below prints
# it, with words from its upgrade step in CHANGELOG.md. Empty this when you start the next version.
BREAKS: dict[str, str] = {}

# The command line reference lists every flag (documents/test_cli.py), but only in prose.
LIST_FLAGS = """
from alkstore.cli import parser
[commands] = (action.choices for action in parser()._actions if action.metavar == "COMMAND")
for name, command in commands.items():
    for action in command._actions:
        for flag in action.option_strings:
            print("alkstore", name, flag)
"""


@pytest.mark.parametrize("version", [PREVIOUS, alkstore.__version__])
def test_both_packages_make_every_public_call_on_the_current_schema(
    empty_target: str, version: str
) -> None:
    alkstore.install(empty_target)
    installed = run_release(version, "-m", "alkstore", "install", empty_target)
    assert installed.startswith(f"alkstore {alkstore.__version__} is already installed")
    public_calls = ROOT / "tests/releases/public_calls.py"
    assert run_release(version, public_calls, empty_target, quiet=True) == f"{version}\n"


def test_the_previous_workers_keep_running_during_an_upgrade(empty_target: str) -> None:
    outcome, _ = upgrade(empty_target, PREVIOUS, jobs=100, processes=3)
    kept = 100 + 20 + 4  # live jobs, dead ones, schedules and locks
    assert outcome == Outcome(kept, outcome.acked, changed=0, lost=0, twice=0, refused=0, errors=[])
    assert outcome.acked >= 6  # by three processes of either release


def promises(version: str) -> set[str]:
    """`make lint` checks that today's generated pages describe today's code."""

    def page(name: str) -> str:
        path = f"docs/reference/{name}.md"
        if version == alkstore.__version__:
            return (ROOT / path).read_text(encoding="utf-8")
        return read_file(version, path)

    flags = run_release(version, "-c", LIST_FLAGS).splitlines()
    return {*reference.python(page("python")), *reference.sql(page("sql")), *flags}


def test_the_names_arguments_columns_and_flags_of_the_previous_reference_exist() -> None:
    previous = promises(PREVIOUS)
    assert previous >= {
        "alkstore.tasks.App",
        "Job.attempts",
        "Queue.enqueue(payload) is argument 1",
        "Queue.enqueue(tx) is optional",
        "alkstore.claim(n) is argument 3",
        "alkstore.dead_jobs(died_at)",
        "alkstore_enqueue(outbox)",
        "alkstore enqueue --lines",
    }
    assert sorted(previous - promises(alkstore.__version__)) == sorted(BREAKS)


def test_each_break_has_an_upgrade_step() -> None:
    changes = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8").partition(f"\n## {PREVIOUS} ")[0]
    steps = "".join(re.findall(r"^### Upgrade steps\n(.*?)(?=^#{2,3} |\Z)", changes, re.M | re.S))
    assert [name for name, words in BREAKS.items() if words not in " ".join(steps.split())] == []
