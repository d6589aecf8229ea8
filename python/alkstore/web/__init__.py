"""The dashboard, an ASGI application that you can mount in your own application.

It uses only the public views and SQL calls.
"""

try:
    from .application import app
except ImportError as error:
    raise ImportError(
        "alkstore.web requires Jinja2 and Starlette: pip install jinja2 starlette"
    ) from error

__all__ = ["app"]
