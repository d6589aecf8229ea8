"""Makes the commands in hints and remedies reach this project's database."""

import os
import shlex
import shutil
import subprocess
import sys
from contextlib import AbstractContextManager

from django.conf import settings

from ..cli.main import in_project

DEFAULT_LAUNCHER = "python manage.py"  # for a server or call_command(), which have none to repeat


def through_manage_py(
    launcher: str = DEFAULT_LAUNCHER, pythonpath: str | None = None
) -> AbstractContextManager[None]:
    """Make printed commands start with manage.py and --settings.

    The option is needed because a server's settings can differ from the default.
    """
    options = {"settings": settings.SETTINGS_MODULE, "pythonpath": pythonpath}
    return in_project(launcher, quoted_options(options))


def quoted_options(options: dict[str, str | None]) -> list[str]:
    return [_join([f"--{name}={value}"]) for name, value in options.items() if value]


def find_launcher(arguments: list[str]) -> str:
    """Return what precedes `arguments` on the command line, such as "python -m django"."""
    start = len(sys.orig_argv) - len(arguments)
    if sys.orig_argv[start:] != arguments or not sys.executable:  # the script has changed them
        return DEFAULT_LAUNCHER
    # The first word of orig_argv can be the interpreter outside the virtual environment.
    name = os.path.basename(sys.executable)
    python = name if shutil.which(name) == sys.executable else sys.executable
    launcher = _join([python, *sys.orig_argv[1:start]])
    return launcher if launcher.isprintable() else DEFAULT_LAUNCHER


def _join(words: list[str]) -> str:
    return subprocess.list2cmdline(words) if sys.platform == "win32" else shlex.join(words)
