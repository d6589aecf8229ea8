"""The page for those who look after queues: an ASGI application, to be mounted into yours.

It reads the views, and acts by the calls that anybody can make.
"""

try:
    from .application import app
except ImportError as error:
    raise ImportError("alkstore.web needs more packages: pip install jinja2 starlette") from error

__all__ = ["app"]
