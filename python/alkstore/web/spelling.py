"""Corrects the spaces and letter case of a name for which a page has found nothing."""

from collections.abc import Collection, Mapping

from .._calls.arguments import split_tenant
from .._calls.reserved import TENANT_MARK
from .._ops.monitoring.queue_parts import known_queues
from .cached_views import CachedViews
from .parameters import EXACT_CRITERIA


def correct_names(cache: CachedViews, params: Mapping[str, str]) -> dict[str, str]:
    """Return the parameters that should be spelled differently, with their new values."""
    typed = {name: params[name] for name in EXACT_CRITERIA if params.get(name)}
    corrected = {name: text.strip() for name, text in typed.items()}
    if "queue" in typed or "tenant" in typed:
        known = [split_tenant(name) for name in cache(known_queues)]
        queue, tenant = split_tenant(typed.get("queue", ""))
        queue = _closest(queue, {base for base, _ in known})
        tenants = {name for base, name in known if name is not None and queue in ("", base)}
        if "queue" in typed:
            ending = "" if tenant is None else TENANT_MARK + _closest(tenant, tenants)
            corrected["queue"] = queue + ending
        if "tenant" in typed:
            corrected["tenant"] = _closest(typed["tenant"], tenants)
    return {name: text for name, text in corrected.items() if text != typed[name]}


def _closest(typed: str, known: Collection[str]) -> str:
    """Return the known name that was meant if that is clear, or else the name without spaces."""
    if typed in known or not typed:
        return typed
    stripped = typed.strip()
    similar = [name for name in known if name.strip().casefold() == stripped.casefold()]
    return similar[0] if len(similar) == 1 else stripped
