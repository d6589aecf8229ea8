"""The dashboard, an ASGI application that you can mount in your own application.

It uses only the public views and SQL calls.

    application   the routes and error pages
    pages         the data that each page shows
    job_list      the Jobs page and its filter
    actions       what the buttons do
    bulk_actions  confirming and performing an action on the selected or all matching jobs
    cached_views  the cache between the pages and the database
    activity      the last hour's throughput and run times
    payloads      the task and arguments in a payload
    rendering     the Jinja environment for templates/
    redirects     relative redirects, which keep a reverse proxy's prefix
    security      CSRF protection, response headers and the login link
    server        the standalone server of `alkstore web`
"""

try:
    from .application import app
except ImportError as error:
    raise ImportError(
        "alkstore.web requires Jinja2 and Starlette: pip install jinja2 starlette"
    ) from error

__all__ = ["app"]
