"""Only for the pickles of releases 0.7.0 to 0.9.0, which name this module."""

from .handlers import HandlerLookup as HandlerLookup
from .handlers import Route as Route
