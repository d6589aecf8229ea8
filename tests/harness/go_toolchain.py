"""Provides Go and the sources of pgx 5 in build/, for the tests of the Go example.

Go comes from conda-forge. Debian 12 and 13 have only pgx 4, so pgx comes from a later suite on the
machine's Debian mirror. Its packages hold only source files, and are unpacked but not installed.
That suite still changes, so only `make matrix` may depend on this module. On another system,
put a GOPATH with pgx 5 and its dependencies at build/go-sources.
"""

import fcntl
import shutil
import subprocess
import tempfile
from pathlib import Path

from tests.harness.system_packages import debian_source

BUILD = Path(__file__).parents[2] / "build"
_TOOLCHAIN = BUILD / "go"
_SOURCES = BUILD / "go-sources"
_SUITE = "forky"
_PACKAGES = [
    *(
        f"golang-github-jackc-{name}-dev"
        for name in ("pgx-v5", "puddle-v2", "pgpassfile", "pgservicefile")
    ),
    *(f"golang-golang-x-{name}-dev" for name in ("sync", "text")),
]


def command() -> list[str]:
    """Return a `go` command that can import pgx 5. The first call downloads both, or fails."""
    BUILD.mkdir(exist_ok=True)
    with open(BUILD / "go.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several test processes may need them
        if not (_TOOLCHAIN / "bin/go").exists():
            _download_go()
        if not _SOURCES.exists():
            _download_pgx()
    settings = ["GO111MODULE=off", f"GOPATH={_SOURCES}", f"GOCACHE={BUILD / 'go-cache'}"]
    return ["env", "-u", "GOROOT", *settings, "CGO_ENABLED=0", str(_TOOLCHAIN / "bin/go")]


def _download_go() -> None:
    if not shutil.which("micromamba"):
        raise RuntimeError("The tests need micromamba to download Go. Install it on PATH.")
    create = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(_TOOLCHAIN)]
    packages = ["--override-channels", "--channel", "conda-forge", "go-nocgo>=1.25"]
    subprocess.run([*create, *packages], check=True)


def _download_pgx() -> None:
    with tempfile.TemporaryDirectory(dir=BUILD) as name:
        folder = Path(name)
        for part in ("lists/partial", "cache", "sources.list.d"):
            (folder / part).mkdir(parents=True)
        mirror, _ = debian_source()
        (folder / "sources.list").write_text(f"deb {mirror} {_SUITE} main\n")
        # With these settings, the system's own package lists stay as they are.
        apt = [
            *("apt-get", "-qq", "-oAcquire::Languages=none"),
            f"-oDir::Etc::SourceList={folder}/sources.list",
            f"-oDir::Etc::SourceParts={folder}/sources.list.d",
            f"-oDir::State::Lists={folder}/lists",
            f"-oDir::Cache={folder}/cache",
        ]
        subprocess.run([*apt, "update", "--error-on=any"], check=True)
        subprocess.run([*apt, "download", *_PACKAGES], cwd=folder, check=True)
        for archive in folder.glob("*.deb"):
            subprocess.run(["dpkg-deb", "--extract", archive, folder], check=True)
        (folder / "usr/share/gocode").replace(_SOURCES)
