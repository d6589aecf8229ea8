"""Caches the dashboard's queries, so that visitors of the same page share one result."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from functools import lru_cache, partial
from typing import Any, Concatenate, ParamSpec, TypeVar

from ..ops.cache import QueryCache
from ..ops.connections import connect_views
from ..ops.views import Views
from ..target import Target

P = ParamSpec("P")
T = TypeVar("T")


class CachedViews:
    """Runs queries on read-only connections, with one cache entry per query and arguments."""

    def __init__(self, target: Target, schema: str) -> None:
        def read(query: Callable[..., Any], args: tuple[Hashable, ...]) -> Any:
            with connect_views(target, schema) as views, views.snapshot():
                return query(views, *args)

        @lru_cache(maxsize=100)
        def cache_entry(query: Callable[..., Any], *args: Hashable) -> QueryCache[Any]:
            return QueryCache(partial(read, query, args))

        self._cache_entry = cache_entry
        self.clear = cache_entry.cache_clear

    def __call__(
        self, query: Callable[Concatenate[Views, P], T], *args: P.args, **_kwargs: P.kwargs
    ) -> T:
        """Return `query(views, *args)`, from the cache if a recent result exists."""
        result: T = self._cache_entry(query, *args)()
        return result
