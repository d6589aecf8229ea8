"""Refuses the fields that a class does not declare, unless the class sets pydantic's `extra`."""

from __future__ import annotations

from typing import Any

from pydantic_core import CoreConfig, SchemaValidator

CLASS_TYPES = ("model", "dataclass", "typed-dict")  # types of core schemas

_CONFIG = CoreConfig(val_json_bytes="base64")  # as in the codec's adapter
_DATA_KEYS = ("default", "expected", "members", "metadata", "serialization", "custom_error_context")


def exact_validator(schema: Any) -> SchemaValidator:
    """Return a validator in which `extra` defaults to "forbid".

    Pydantic's own argument `extra` would also override the choice of a class. With prebuilt
    validators, the models would ignore the changed schema.
    """
    return SchemaValidator(_forbidding(schema), _CONFIG, _use_prebuilt=False)


def _forbidding(node: Any) -> Any:
    """Copy a part of a core schema, and change the copy of each class."""
    if type(node) in (list, tuple):
        return type(node)(map(_forbidding, node))
    if type(node) is not dict:
        return node
    is_schema = isinstance(node.get("type"), str)  # otherwise the keys are the names of fields
    copy = {
        key: part if is_schema and key in _DATA_KEYS else _forbidding(part)
        for key, part in node.items()
    }
    if is_schema and node["type"] in CLASS_TYPES:
        config = copy.setdefault("config", {})
        if "extra_fields_behavior" not in config:
            config["extra_fields_behavior"] = "forbid"
            if copy.get("extra_behavior") == "ignore":  # a TypedDict repeats the default here
                copy["extra_behavior"] = "forbid"
    return copy


def is_in_dump(given: Any, dump: Any) -> bool:
    """True if the JSON of a restored value has all that the value was restored from.

    A class can write keys that it does not read, through a `serialization_alias` or a serializer.
    """
    if isinstance(given, dict) and isinstance(dump, dict):
        return all(key in dump and is_in_dump(item, dump[key]) for key, item in given.items())
    if isinstance(given, list) and isinstance(dump, list) and len(given) == len(dump):
        is_reordered = sorted(map(repr, given)) == sorted(map(repr, dump))  # as a set can be
        return is_reordered or all(map(is_in_dump, given, dump))
    return bool(given == dump)
