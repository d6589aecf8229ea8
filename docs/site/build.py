"""Build the manual as a static site in build/site/site (`make docs`).

Source files that the pages link to are included as pages too, and the installers as downloads.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]
BUILD = ROOT / "build" / "site"
PAGES = BUILD / "pages"
INSTALLERS = "docs/install"

FOLDERS = ("bench", "examples", "node", "python", "sql", "tests")
# A user's search leaves out the pages for implementers, which would bury the guides.
UNSEARCHED = ("CONTRIBUTING", "docs/contract", "docs/development", "python/", "sql/", "tests/")
NO_SEARCH = "---\nsearch:\n  exclude: true\n---\n"

PICTURES = (".svg", ".png")
# A link to a source file or folder in the repository. Group 1 is its path.
SOURCE = re.compile(r"(?<=\]\()(?!https:|#)([^)#]+)(?<!\.md)(?<!\.svg)(?<!\.png)(?=\))")


def main() -> None:
    shutil.rmtree(BUILD, ignore_errors=True)
    for folder in (ROOT, *(ROOT / name for name in FOLDERS), *ROOT.glob("docs/**/")):
        for page in folder.glob("*.md"):
            copy(page)
    shutil.copytree(ROOT / INSTALLERS, PAGES / INSTALLERS)
    shutil.copy(Path(__file__).with_name("zensical.toml"), BUILD)
    zensical = Path(sys.executable).with_name("zensical")
    subprocess.run([zensical, "build", "--strict"], cwd=BUILD, check=True)
    print("Built", BUILD / "site" / "index.html")


def write(page: str, text: str) -> None:
    file = PAGES / page
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(NO_SEARCH + text if page.startswith(UNSEARCHED) else text)


def copy(page: Path) -> None:
    text = SOURCE.sub(lambda link: include_source(page, link[1]), page.read_text())
    write(str(page.relative_to(ROOT)), text)
    for picture in page.parent.glob("*.*"):
        if picture.suffix in PICTURES:
            shutil.copy(picture, PAGES / picture.relative_to(ROOT))


def include_source(page: Path, link: str) -> str:
    """Write a page for a linked file or folder, and return the link to use in the site."""
    source = (page.parent / link).resolve()
    if source.parent == ROOT / INSTALLERS:
        return link
    files = sorted(source.glob("*.*")) if source.is_dir() else [source]
    shown = "".join(f"## {file.name}\n\n{fenced(file)}\n" for file in files)
    write(f"{source.relative_to(ROOT)}.md", f"# {source.relative_to(ROOT)}\n\n{shown}")
    return f"{link}.md"


def fenced(file: Path) -> str:
    return f"````{file.suffix[1:]}\n{file.read_text()}````\n"


if __name__ == "__main__":
    main()
