"""How missing system packages are reported and installed, with stand-ins for apt and sudo.

`make test-first-steps` uses the real programs.
"""

import os
import pty
import subprocess
import sys

import pytest

from tests.python.helpers.manual import ROOT

pytestmark = pytest.mark.slow

# A machine without PostgreSQL, where installing a package creates the program of that name.
PROGRAM = """
import os, shutil, sys
from tests.harness import system_packages as tool
os.geteuid = lambda: int(sys.argv[1])
tool.system_servers, tool.pgtap_sql = dict, lambda: None
tool.pgbouncer.program = lambda: shutil.which("pgbouncer")
sys.exit(tool.main(sys.argv[2:]))
"""
SCRIPTS = {
    "sudo": 'echo -n "sudo " >> $PATH/log; "$@"',
    "apt-get": 'echo "apt-get $*" >> $PATH/log; for name; do /bin/cp $0 $PATH/$name; done',
    "apt-cache": '[ $2 = "$UNKNOWN" ] || echo "Depends: postgresql-99"',
}
ALL = ["sqlite3", "pgtap", "--optional", "plpgsql_check", "pgbouncer"]
NAMES = "sqlite3 postgresql-99-pgtap libtap-parser-sourcehandler-pgtap-perl"


@pytest.fixture
def programs(tmp_path):
    for name, text in SCRIPTS.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "log").touch()
    return tmp_path


def command(arguments, uid=1000):
    return [sys.executable, "-c", PROGRAM, str(uid), *arguments]


def run(programs, arguments, uid=1000, **variables):
    """Run the tool with an input that never ends."""
    reader, writer = os.pipe()
    env = {"PATH": str(programs), **variables}
    with open(reader) as stdin, open(writer):
        return subprocess.run(
            command(arguments, uid), stdin=stdin, capture_output=True, text=True, cwd=ROOT, env=env
        )


def test_a_user_gets_one_complete_command_and_no_question_without_a_terminal(programs):
    done = run(programs, ALL)
    assert (done.returncode, (programs / "log").read_text()) == (1, "")
    assert done.stderr == (
        "Some system packages are missing. Run: sudo apt-get install --no-install-recommends "
        f"{NAMES} postgresql-99-plpgsql-check pgbouncer\n"
        "Debian then starts PostgreSQL and PgBouncer, also at every boot.\n"
    )


def test_the_command_omits_an_optional_package_that_the_distribution_lacks(programs):
    done = run(programs, ALL, UNKNOWN="postgresql-99-plpgsql-check")
    assert f"--no-install-recommends {NAMES} pgbouncer\n" in done.stderr


def test_the_command_fetches_missing_package_lists_and_needs_no_sudo(programs):
    (programs / "apt-cache").write_text("#!/bin/sh\n")
    (programs / "sudo").unlink()
    expected = "Run as root: apt-get update && apt-get install --no-install-recommends sqlite3\n"
    assert run(programs, ["sqlite3"]).stderr.endswith(expected)


def test_a_missing_optional_package_is_reported_but_stops_nothing(programs):
    done = run(programs, ["--optional", "pgbouncer"])
    assert done.returncode == 0
    assert done.stderr.startswith("Some tests are skipped without pgbouncer. Run: sudo apt-get")


def test_root_is_told_what_is_installed(programs):
    done = run(programs, ["sqlite3", "--optional", "pgbouncer"], uid=0)
    assert (done.returncode, done.stderr.splitlines()) == (
        0,
        [
            "Installing with apt-get: sqlite3",
            "Installing with apt-get: pgbouncer",
            "Debian then starts PgBouncer, also at every boot.",
        ],
    )


@pytest.mark.parametrize(("answer", "installs"), [("y", True), ("n", False), ("", False)])
def test_a_user_at_a_terminal_is_offered_to_run_the_command(programs, answer, installs):
    terminal, device = pty.openpty()
    with subprocess.Popen(
        command(["sqlite3", "--optional", "pgbouncer"]),
        preexec_fn=lambda: os.login_tty(device),
        close_fds=False,
        cwd=ROOT,
        env={"PATH": str(programs)},
    ) as tool:
        os.close(device)
        printed = b""
        while not printed.endswith(b"Run it now? [y/N] "):
            printed += os.read(terminal, 1000)
        os.write(terminal, f"{answer}\n".encode())
    os.close(terminal)
    expected = "sudo apt-get install -qq -y --no-install-recommends sqlite3 pgbouncer\n"
    outcome = (tool.returncode, (programs / "log").read_text())
    assert outcome == ((0, expected) if installs else (1, ""))


@pytest.mark.parametrize("target", ["test", "test-quick", "test-all", "matrix"])
def test_make_checks_all_packages_first(target):
    dry_run = ["make", "--dry-run", "--always-make", target, "PYTHON=python3"]
    env = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
    lines = subprocess.check_output(dry_run, cwd=ROOT, env=env, text=True).splitlines()
    first = next(line for line in lines if "system_packages" in line or "pip install" in line)
    assert {"venv", "sqlite3", "pgtap", "pgbouncer"} <= set(first.split())
    assert ("chromium" in first) == (target in ("test-all", "matrix"))
