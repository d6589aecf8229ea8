"""Gives the README absolute links for PyPI, from `Repository` in pyproject.toml."""

import re
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface


class ReadmeHook(MetadataHookInterface):
    def update(self, metadata: dict[str, Any]) -> None:
        text = Path(self.root, "README.md").read_text(encoding="utf-8")
        if url := metadata.get("urls", {}).get("Repository"):
            url = url.rstrip("/").removesuffix(".git")
            text = re.sub(r"(?<=\]\()(?!\w+:|#)", f"{url}/blob/HEAD/", text)
            text = re.sub(r'(src|srcset)="(?!\w+:)', rf'\1="{url}/raw/HEAD/', text)
        metadata["readme"] = {"content-type": "text/markdown", "text": text}
