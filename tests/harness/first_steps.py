"""Follows the README as a new user does. `make test-first-steps` runs it in a minimal Debian.

It installs packages with sudo, so do not run it elsewhere. It may use only the standard library.
"""

import os
import pty
import re
import subprocess
import sys
import time
from pathlib import Path

from tests.harness.minimal_debian import CHECKOUT
from tests.harness.server import free_port, system_servers

README = Path("README.md").read_text(encoding="utf-8")
QUESTION = "Run it now? [y/N] "
INSTALL = 'sudo make install PYTHON="$(command -v python3)"'
STARTED_AT = time.monotonic()


def blocks(kind: str) -> list[str]:
    return re.findall(rf"^```{kind}\n(.*?)^```$", README, re.MULTILINE | re.DOTALL)


def announce(command: str) -> None:
    print(f"[{time.monotonic() - STARTED_AT:3.0f} s] $ {command.strip()}", flush=True)


def expect(holds: object, expectation: str, output: str = "") -> None:
    if not holds:
        sys.exit(f"{output}\nFAILED: expected {expectation}")


def run(command: str, typed: str = "", *, succeeds: bool = True) -> str:
    """Run a command without a terminal, and return all that it printed."""
    announce(command)
    done = subprocess.run(
        ["bash", "-e", "-c", command],
        input=typed,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )
    expect((done.returncode == 0) == succeeds, "success" if succeeds else "an error", done.stdout)
    return done.stdout


def run_at_a_terminal(command: str) -> str:
    """Run a command that must succeed, and accept its offers."""
    announce(f"{command}  # at a terminal")
    pid, terminal = pty.fork()
    if pid == 0:
        os.execvp("bash", ["bash", "-c", command])
    printed = b""
    try:
        while chunk := os.read(terminal, 65536):
            printed += chunk
            if printed.endswith(QUESTION.encode()):
                os.write(terminal, b"y\n")
    except OSError:  # Linux reports the end of a terminal as an error
        pass
    os.close(terminal)
    output = printed.decode(errors="replace")
    expect(os.waitpid(pid, 0)[1] == 0, "success", output)
    return output


def expect_no_file_of_root() -> None:
    found = [str(path) for path in Path().rglob("*") if path.lstat().st_uid == 0]
    expect(not found, "no file of root in the checkout", "\n".join(found))


def install_with_debians_python() -> None:
    """sudo resets PATH, so make finds Debian's Python instead of the user's."""
    output = run("sudo make install", succeeds=False)
    advice = re.search(r"needs Python .* but /usr/bin/python3 is .* make PYTHON=", output)
    expect(advice and "Traceback" not in output, "advice to select another Python", output)
    expect_no_file_of_root()


def install_without_postgres() -> None:
    output = run(INSTALL, succeeds=False)
    expect("PG_CONFIG=" in output and not Path("/extension").exists(), "advice", output)
    expect_no_file_of_root()


def get_the_test_packages() -> None:
    """`make test` stops once, before it downloads anything, and its command is complete."""
    output = run("make test", succeeds=False)
    expect(not Path("build/venv").exists(), "a stop before pip", output)
    commands = re.findall(r"Run: (sudo .*)", output)
    expect(len(commands) == 1 and QUESTION not in output, "one command, and no question", output)
    run(commands[0], "y\n")
    expect(not Path("/usr/sbin/sendmail").exists(), "no mail server")
    output = run("make test-packages")
    expect("apt-get" not in output, "that no package is missing", output)


def accept_the_offer_of_a_package() -> None:
    run("sudo dpkg --remove sqlite3")
    output = run_at_a_terminal("make test-packages")
    expect(output.count(QUESTION) == 1, "one offer to install packages", output)
    run("sqlite3 --version")


def start_postgres() -> None:
    """Start Debian's server, with the database `app` that the README assumes."""
    cluster, user = f"{max(system_servers())} main", os.environ["USER"]
    # The machine outside may have a server on the default port.
    os.environ.update(PGPORT=str(free_port()), PGDATABASE="app", PGPASSWORD="password")
    run(f"sudo pg_conftool {cluster} set port $PGPORT && sudo pg_ctlcluster {cluster} start")
    run(
        "sudo -i -u postgres psql -v ON_ERROR_STOP=1 -p $PGPORT",
        f"CREATE ROLE {user} LOGIN PASSWORD 'password'; CREATE DATABASE app OWNER {user};",
    )


def use_the_extension() -> None:
    expect(f"`{INSTALL}`" in README, "that the README has this command")
    run(INSTALL)
    expect_no_file_of_root()
    run("psql -c 'CREATE EXTENSION alkstore'")
    loop = blocks("sql")[0]
    output = run("psql -At -F ' | '", loop)
    expect(output.splitlines() == re.findall("-- (.*)", loop), "the printed results", output)
    run("psql -c 'DROP EXTENSION alkstore'")


def run_the_python_examples() -> None:
    commands, _make, install = blocks("sh")
    [shop] = blocks("python")
    run(install)
    activate = ". .venv/bin/activate\n"
    from_sqlite, from_postgres = blocks("sql")[1].split("-- PostgreSQL\n")
    for target, client, enqueue in (
        ("app.db", "sqlite3 -bail app.db", from_sqlite),
        ("postgresql://localhost/app", "psql -v ON_ERROR_STOP=1", from_postgres),
    ):
        Path("shop.py").write_text(shop.replace('App("app.db")', f'App("{target}")'))
        output = run(activate + commands)  # creates the SQLite file
        run(client, enqueue)
        output += run(f"{activate}alkstore worker shop:app --burst")
        welcomed = sorted(re.findall(r"welcome, account (\d)", output))
        expect(welcomed == ["7", "8"], "both tasks to run once", output)
    Path("shop.py").unlink()


def main() -> None:
    if Path.cwd() != Path(CHECKOUT):
        sys.exit(__doc__)
    install_with_debians_python()
    install_without_postgres()
    output = run_at_a_terminal("make demo")
    expect("apt-get" not in output, "that the demo needs no system package", output)
    get_the_test_packages()
    accept_the_offer_of_a_package()
    start_postgres()
    use_the_extension()
    run_the_python_examples()
    for name in ("PGPORT", "PGDATABASE", "PGPASSWORD"):
        del os.environ[name]
    output = run("make test-quick")
    print(*re.findall(r"^\d+ passed.*", output, re.MULTILINE))
    run("make clean")
    announce("exit")


if __name__ == "__main__":
    main()
