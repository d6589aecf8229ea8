"""Only for the pickles of releases 0.15.0 to 0.17.0, which name this module."""

from ..taskcore.enqueue.producer import PreparedCall as PreparedCall
