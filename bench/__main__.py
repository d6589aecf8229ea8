"""Runs a benchmark from the root of a checkout: `python -m bench NAME [options]`.

Every module in this folder is a benchmark with a `main()`. `harness/` has the code that they share.
"""

import ast
import sys
from importlib import import_module
from pathlib import Path

BENCHMARKS = {
    path.stem.replace("_", "-"): path for path in sorted(Path(__file__).parent.glob("[a-z]*.py"))
}


def usage() -> str:
    lines = ["usage: python -m bench NAME [options]    (NAME --help lists its options)", ""]
    for name, path in BENCHMARKS.items():
        summary = (ast.get_docstring(ast.parse(path.read_text())) or "").partition("\n")[0]
        lines.append(f"  {name:19}{summary}")
    return "\n".join(lines)


def main() -> None:
    name, *options = sys.argv[1:] or ["--help"]
    if name in ("-h", "--help"):
        print(usage())
    elif name in BENCHMARKS:
        sys.argv = [f"python -m bench {name}", *options]
        import_module(f"bench.{BENCHMARKS[name].stem}").main()
    else:
        sys.exit(f"Unknown benchmark {name!r}.\n{usage()}")


if __name__ == "__main__":
    main()
