"""The command line. `main(arguments)` runs a command and returns its exit status."""

from .main import main, parser

__all__ = ["main", "parser"]

# The function hides the submodule of the same name. Programs written for 0.2.0 to 0.4.1 expect the
# submodule there and call alkstore.cli.main.main(), so the function also has its attributes.
vars(main).update(main=main, parser=parser)
