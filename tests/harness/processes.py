"""Inspects other processes, through /proc or, as on macOS, through ps."""

import os
import subprocess
from contextlib import suppress
from pathlib import Path

HAS_PROC = os.path.exists("/proc/self/stat")


def state(pid: int) -> str:
    """Return the state's letter, such as S for sleeping, or "" if there is no such process."""
    text = _read(pid, "stat").rpartition(") ")[2] if HAS_PROC else _ps(pid, "stat")
    return text[:1]


def is_alive(pid: int) -> bool:
    """Return False for a process that has exited, even if nothing has collected its status."""
    return state(pid) not in ("", "Z")


def command_line(pid: int) -> str:
    """Return the program and its arguments, or "" if there is no such process."""
    return _read(pid, "cmdline").replace("\0", " ").strip() if HAS_PROC else _ps(pid, "args")


def descendants(pid: int) -> set[int]:
    """Return the process's children, their children, and so on."""
    if HAS_PROC:
        pids = [int(name) for name in os.listdir("/proc") if name.isdigit()]
        stats = {each: _read(each, "stat").rpartition(") ")[2].split() for each in pids}
        parents = {each: int(fields[1]) for each, fields in stats.items() if fields}
    else:
        lines = subprocess.check_output(["ps", "-A", "-o", "pid=", "-o", "ppid="]).splitlines()
        parents = dict(map(int, line.split()) for line in lines)
    found, generation = set[int](), {pid}
    while generation := {each for each, parent in parents.items() if parent in generation} - found:
        found |= generation
    return found


def _read(pid: int, name: str) -> str:
    with suppress(FileNotFoundError, ProcessLookupError):
        return Path(f"/proc/{pid}/{name}").read_text(errors="replace")
    return ""


def _ps(pid: int, column: str) -> str:
    # ps exits with 1 both for an error and for no match. Listing this process too tells them apart.
    command = ["ps", "-ww", "-o", "pid=", "-o", f"{column}=", "-p", f"{pid},{os.getpid()}"]
    for line in subprocess.check_output(command, text=True, errors="replace").splitlines():
        number, _, value = line.strip().partition(" ")
        if number == str(pid):
            return value.strip()
    return ""
