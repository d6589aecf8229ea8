"""Starts, interrupts and kills a child process on Unix, with signals and a watchdog process."""

import faulthandler
import os
import select
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from math import inf
from multiprocessing import spawn

from .. import base
from . import watchdog

# Tools import every module even on Windows, which lacks several of these names.
READABLE, WRITABLE = getattr(select, "POLLIN", 1), getattr(select, "POLLOUT", 4)
_SHUTDOWN_SIGNALS = (signal.SIGINT, signal.SIGTERM, getattr(signal, "SIGHUP", 1))
_DUMP_SIGNAL = getattr(signal, "SIGVTALRM", 26)
# Applications often use SIGALRM, SIGUSR1 and SIGUSR2, but macOS has no real-time signals.
_INTERRUPT_SIGNAL = (
    signal.SIGRTMIN + 9 if hasattr(signal, "SIGRTMIN") else getattr(signal, "SIGUSR2", 12)
)
_STAT = "/proc/{}/stat"
_PS = "/bin/ps"
_PS_TIMEOUT_S = 2.0


def new_poll() -> select.poll:
    return select.poll()


def socket_pair() -> tuple[socket.socket, socket.socket]:
    """Return connected sockets that block, whatever the default timeout is."""
    pair = socket.socketpair()
    for end in pair:
        end.setblocking(True)
    return pair


def ps(column: str, pid: int) -> bytes:
    """Return what `ps` reports about a process, or nothing if it fails."""
    with suppress(OSError, subprocess.SubprocessError):
        command = [_PS, "-o", f"{column}=", "-p", str(pid)]
        output = subprocess.check_output(command, stderr=subprocess.DEVNULL, timeout=_PS_TIMEOUT_S)
        return output.strip()
    return b""


class ProcessTree:
    """A child, which runs Python with `arguments`, and its descendants.

    The socket `channel` carries messages, and `control` becomes readable when the child has exited.
    The child inherits the file descriptor `receipt`.
    """

    def __init__(self, arguments: list[str], environment: dict[str, str], receipt: int) -> None:
        self._state, self._state_at = b"", -inf
        with ExitStack() as ours, ExitStack() as theirs:
            pairs = []
            for _ in range(2):
                our_end, their_end = socket_pair()
                pairs.append((ours.enter_context(our_end), theirs.enter_context(their_end)))
            self.control, self.channel = (end for end, _ in pairs)
            control, channel = (end.fileno() for _, end in pairs)
            self._watchdog = _start_watchdog(arguments, environment, control, channel, receipt)
            self.close = ours.pop_all().close

    def is_stopped(self, pid: int) -> bool:
        """True if a signal or a debugger has suspended the child."""
        with suppress(OSError), open(_STAT.format(pid), "rb") as stat:
            return stat.read().rpartition(b") ")[2][:1] in (b"T", b"t")
        if (now := time.monotonic()) - self._state_at >= base.STUCK_S / 4:  # ps is expensive
            self._state, self._state_at = ps("state", pid), now
        return self._state[:1] in (b"T", b"t")

    def interrupt(self, pid: int) -> None:
        """Make the child call the function that it gave to `handle_interruptions`."""
        os.kill(pid, _INTERRUPT_SIGNAL)

    def dump_stacks(self, pid: int) -> None:
        """Make the child write its stacks to `receipt` and die."""
        os.kill(pid, _DUMP_SIGNAL)

    def kill(self) -> int:
        """Kill the processes that are left, wait for that, and return the child's exit code."""
        with suppress(OSError):
            self.control.shutdown(socket.SHUT_WR)
        report = b""
        with suppress(OSError):
            report = self.control.recv(4096)
        # The watchdog ends by killing its process group, unless it was itself killed earlier.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self._watchdog.pid, signal.SIGKILL)
        code = self._watchdog.wait()
        return int(report) if report else code


def _start_watchdog(
    arguments: list[str], environment: dict[str, str], control: int, channel: int, receipt: int
) -> subprocess.Popen[bytes]:
    python = os.fsdecode(spawn.get_executable())
    child = [python, *arguments, str(channel), str(receipt)]
    # New processes inherit the mask, so a shutdown signal cannot kill them while they start.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SHUTDOWN_SIGNALS)
    try:
        return subprocess.Popen(
            [python, "-S", "-P", watchdog.__file__, str(os.getpid()), str(control), *child],
            stdin=subprocess.DEVNULL,
            env=environment,
            pass_fds=(control, channel, receipt),
            start_new_session=True,  # Ctrl-C must not reach the programs that handlers run
        )
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


# The remaining functions run in the child.


def attach(channel: int, receipt: int) -> tuple[socket.socket, int]:
    """Prepare for the worker's requests, and return the channel and the receipt's descriptor."""
    faulthandler.register(_DUMP_SIGNAL, receipt, chain=True)  # this does not need the GIL
    return socket.socket(fileno=channel), receipt


def handle_shutdown_signals(handler: Callable[[int, object], None]) -> None:
    for number in _SHUTDOWN_SIGNALS:
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # nohup
            signal.signal(number, handler)
            signal.siginterrupt(number, False)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _SHUTDOWN_SIGNALS)


def handle_interruptions(handler: Callable[[int, object], None]) -> None:
    signal.signal(_INTERRUPT_SIGNAL, handler)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [_INTERRUPT_SIGNAL])
