"""The documentation as a site: build/site/site/index.html, from the Markdown of the checkout.

    make docs

Beside the pages it has the sources that they link to, and a reference: of the Python package from
its docstrings, of the SQL from its comments.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from pathlib import Path

import alkstore

ROOT = Path(__file__).parents[2]
BUILD = ROOT / "build" / "site"
PAGES = BUILD / "pages"

PICTURES = (".svg", ".png")
# A link to a file of ours that is no page: group 1 is its path.
SOURCE = re.compile(r"(?<=\]\()(?!https:|#)([^)#]+)(?<!\.md)(?<!\.svg)(?<!\.png)(?=\))")

COMMENT = re.compile(
    r"^COMMENT ON (?:FUNCTION|VIEW) alkstore\.([a-z]\w*.*?) IS '((?:[^']|'')*)';$", re.MULTILINE
)
HEADER = re.compile(r"^-- (alkstore_\w+): (.*\n(?:--.*\n)*)", re.MULTILINE)


def main() -> None:
    shutil.rmtree(BUILD, ignore_errors=True)
    for folder in (ROOT, ROOT / "examples", *ROOT.glob("docs/**/")):
        for page in folder.glob("*.md"):
            copy(page)
    write("docs/postgres-reference.md", postgres())
    write("docs/sqlite-reference.md", sqlite())
    write("docs/python-reference.md", python())
    shutil.copy(Path(__file__).with_name("zensical.toml"), BUILD)
    zensical = Path(sys.executable).with_name("zensical")
    subprocess.run([zensical, "build", "--strict"], cwd=BUILD, check=True)
    print("The site is there:", BUILD / "site" / "index.html")


def write(page: str, text: str) -> None:
    file = PAGES / page
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def copy(page: Path) -> None:
    text = page.read_text()
    for link in SOURCE.findall(text):
        source = (page.parent / link).resolve()
        files = sorted(source.glob("*.*")) if source.is_dir() else [source]
        shown = "".join(f"## {file.name}\n\n{fenced(file)}\n" for file in files)
        write(f"{source.relative_to(ROOT)}.md", f"# {source.relative_to(ROOT)}\n\n{shown}")
    write(str(page.relative_to(ROOT)), SOURCE.sub(r"\1.md", text))
    for picture in page.parent.glob("*.*"):
        if picture.suffix in PICTURES:
            shutil.copy(picture, PAGES / picture.relative_to(ROOT))


def fenced(file: Path) -> str:
    return f"````{file.suffix[1:]}\n{file.read_text()}````\n"


def postgres() -> str:
    """From the comments of the schema, which also `\\df+ alkstore.*` shows."""
    calls = COMMENT.findall((ROOT / "docs" / "schema" / "postgres.sql").read_text())
    text = "# SQL of PostgreSQL\n\nIn the schema `alkstore`. Arguments have names: `n => 10`.\n"
    for signature, comment in sorted(calls):
        text += f"\n## {signature.partition('(')[0]}\n\n```sql\n{signature}\n```\n\n"
        text += comment.replace("''", "'") + "\n"
    return text


def sqlite() -> str:
    """From the heads of the files."""
    text = "# SQL of SQLite\n\nA call is an `INSERT`; what one looks at is a view.\n"
    files = (ROOT / "sql" / "sqlite").glob("*/*.sql")
    heads = [head for file in files for head in HEADER.findall(file.read_text())]
    for name, comment in sorted(heads):
        lines = [line.removeprefix("--").removeprefix(" ") for line in comment.splitlines()]
        shown = "\n".join(f"  {line}" if line[:2] == "  " else line for line in lines)
        text += f"\n## {name}\n\n{shown[0].upper()}{shown[1:]}\n"
    return text


def python() -> str:
    """First what one begins with."""

    def place(name: str) -> tuple[bool, ...]:
        public = getattr(alkstore, name)
        is_error = isinstance(public, type) and issubclass(public, Exception)
        return is_error, name.lower().endswith("async") or name.startswith("Async"), name != "open"

    names = sorted((name for name in alkstore.__all__ if name[0] != "_"), key=place)
    return "# Python\n" + "".join(f"\n::: alkstore.{name}\n" for name in [*names, "testing"])


if __name__ == "__main__":
    main()
