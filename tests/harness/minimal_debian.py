"""Runs a command as an ordinary user in a new, minimal Debian, in a copy of the checkout.

    python3 -m tests.harness.minimal_debian [--suite trixie] COMMAND...

debootstrap makes the system from this machine's Debian mirror, by default in the same suite, and
pip gets this machine's index. The system has only make, Debian's Python and sudo, which needs no
password. Debian's Python is too old for alkstore, so the user's PATH starts with one from
conda-forge in the home directory. The system shares the network, so packages start no services in
it. The tool needs root and micromamba, and deletes the system afterwards.
"""

import argparse
import ast
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.harness.system_packages import debian_source

ROOT = Path(__file__).resolve().parents[2]
USER = "reader"
CHECKOUT = f"/home/{USER}/alkstore"
PYTHON_VERSION = "3.15"
PYTHON_PREFIX = f"/home/{USER}/python"
PACKAGES = "ca-certificates,make,python3,sudo"
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"

# How this machine reaches its mirror.
_NETWORK_FILES = ("/etc/hosts", "/etc/resolv.conf", "/etc/apt/auth.conf", "/etc/apt/auth.conf.d")
_PROXY_VARIABLES = ("http_proxy", "https_proxy", "no_proxy")
_PIP_SETTINGS = ("index-url", "proxy", "trusted-host", "timeout", "default-timeout")

# The namespaces end with the command, and take its mounts and processes with them.
_UNSHARE = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
_ENTER = """
set -e
mount --bind "$0" "$0"
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
mount -t tmpfs -o size=64m tmpfs "$0/dev/shm"
chroot "$0" "$@"
"""


def output(*command: str) -> str:
    return subprocess.check_output(command, text=True)


def pip_environment() -> dict[str, str]:
    """Return pip's settings for its index, as variables. Local folders do not exist inside."""
    environment = {"PIP_CERT": CERTIFICATES}
    lines = output(sys.executable, "-m", "pip", "config", "list").splitlines()
    for line in sorted(lines, key=lambda line: line.startswith(":env:")):  # variables win
        key, _, value = line.partition("=")
        if (name := key.rpartition(".")[2]) in _PIP_SETTINGS:
            environment[f"PIP_{name.upper().replace('-', '_')}"] = ast.literal_eval(value)
    return environment


def enter(system: Path, *command: str) -> int:
    return subprocess.run([*_UNSHARE, "sh", "-c", _ENTER, system, *command]).returncode


def write(system: Path, name: str, text: str, mode: int = 0o644) -> None:
    file = system / name.lstrip("/")
    file.write_text(text)
    file.chmod(mode)


def create(system: Path, suite: str | None) -> None:
    mirror, own_suite = debian_source()
    bootstrap = ["debootstrap", "--variant=minbase", f"--include={PACKAGES}", suite or own_suite]
    subprocess.run([*_UNSHARE, *bootstrap, system, mirror], check=True, stdout=subprocess.DEVNULL)

    for path in map(Path, _NETWORK_FILES):
        if path.is_dir():
            shutil.copytree(path, f"{system}{path}", dirs_exist_ok=True)
        elif path.exists():
            shutil.copy(path, f"{system}{path}")
    if certificates := ssl.get_default_verify_paths().cafile:
        shutil.copy(certificates, f"{system}{CERTIFICATES}")
    write(system, "/etc/apt/apt.conf.d/99network", output("apt-config", "dump", "Acquire"))
    write(system, "/etc/dpkg/dpkg.cfg.d/unsafe-io", "force-unsafe-io\n")
    write(system, "/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755)
    keep = f'Defaults env_keep += "{" ".join(_PROXY_VARIABLES)}"\n'
    write(system, f"/etc/sudoers.d/{USER}", f"{keep}{USER} ALL=(ALL) NOPASSWD: ALL\n", 0o440)


def install_python(system: Path) -> None:
    # Copies, because a new owner for hard links would also apply to micromamba's cache.
    command = ["micromamba", "create", "--quiet", "--yes", "--always-copy"]
    prefixes = ["--prefix", f"{system}{PYTHON_PREFIX}", "--relocate-prefix", PYTHON_PREFIX]
    packages = ["--override-channels", "--channel", "conda-forge", f"python={PYTHON_VERSION}"]
    subprocess.run([*command, *prefixes, *packages], check=True)


def add_user(system: Path) -> None:
    """Create the user, with the files that a clone of the working tree would have."""
    listing = [
        "git",
        "-C",
        str(ROOT),
        "ls-files",
        "-z",
        "--cached",
        "--others",
        "--exclude-standard",
    ]
    for name in output(*listing).split("\0"):
        if (ROOT / name).is_file():
            copy = Path(f"{system}{CHECKOUT}", name)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, copy)
    if enter(system, "sh", "-c", f"useradd {USER} && chown -R {USER}: /home/{USER}"):
        sys.exit("The user could not be created.")


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--suite")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    if os.geteuid() != 0:
        sys.exit("debootstrap needs root.")
    if not shutil.which("micromamba"):
        sys.exit(f"micromamba must be on PATH, to install Python {PYTHON_VERSION}.")
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    environment = {
        "HOME": f"/home/{USER}",
        "USER": USER,
        "LANG": "C.UTF-8",
        "PATH": f"{PYTHON_PREFIX}/bin:/usr/local/bin:/usr/bin:/bin",
        **{name: os.environ[name] for name in _PROXY_VARIABLES if name in os.environ},
        **pip_environment(),
    }
    variables = [f"{name}={value}" for name, value in environment.items()]
    as_user = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--init-groups"]
    # /tmp is often in memory, and forbids sudo's setuid bit.
    with tempfile.TemporaryDirectory(prefix="alkstore-debian-", dir="/var/tmp") as folder:
        system = Path(folder, "system")
        create(system, options.suite)
        install_python(system)
        add_user(system)
        return enter(system, *as_user, "env", "-i", "-C", CHECKOUT, *variables, *options.command)


if __name__ == "__main__":
    sys.exit(main())
