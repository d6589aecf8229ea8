"""Runs the command line as `python -m alkstore`."""

import sys

from .cli.main import main

sys.exit(main())
