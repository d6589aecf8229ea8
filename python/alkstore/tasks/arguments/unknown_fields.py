"""Refuses the fields that a class does not declare, unless the class sets pydantic's `extra`.

Pydantic's argument `extra="forbid"` overrides the choice of every class. So the extra keys of the
classes that have made a choice are removed from a copy of the input, and that copy is checked.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from pydantic import RootModel, ValidationError

from .refusals import UNKNOWN_FIELD_ERRORS


class _Class(NamedTuple):
    """A model, dataclass or TypedDict in an annotation."""

    kind: type  # of its instances
    fields: dict[str, str]  # their names, by each key that can supply them
    sets_extra: bool


class KnownFields:
    """Validates the values of one annotation. `nodes` are the dicts of its core schema."""

    def __init__(self, nodes: Iterable[dict[str, Any]]) -> None:
        kinds = ("model", "dataclass", "typed-dict")
        self._classes = [_describe(node) for node in nodes if node.get("type") in kinds]
        self._has_choice = any(each.sets_extra for each in self._classes)

    def validate(self, validate: Callable[..., Any], given: Any) -> Any:
        """Return `validate(given)`, or raise ValidationError, also for an unknown field."""
        if not self._has_choice:
            return validate(given, extra="forbid")
        value = validate(given)
        try:
            validate(self.without_extras(given, value), extra="forbid")
        except ValidationError as error:
            if has_unknown_field(error):
                raise
        return value

    def without_extras(self, given: Any, value: Any) -> Any:
        """Copy the input of a validated value, without the extra keys that its classes accept."""
        if isinstance(value, RootModel):
            return self.without_extras(given, value.root)
        if type(given) in (list, tuple) and isinstance(value, set | frozenset) and value:
            value = [next(iter(value))] * len(given)  # the order is lost, but the class is known
        if type(given) in (list, tuple) and isinstance(value, list | tuple | deque):
            is_parallel = len(given) == len(value)
            return type(given)(map(self.without_extras, given, value)) if is_parallel else given
        if type(given) is not dict:
            return given
        if classes := [each for each in self._classes if _matches(each, given, value)]:
            fields, sets_extra = classes[0].fields, all(each.sets_extra for each in classes)
            return {
                key: self.without_extras(item, _part(value, fields[key])) if key in fields else item
                for key, item in given.items()
                if key in fields or not sets_extra
            }
        if isinstance(value, dict) and len(value) == len(given):  # its keys may be converted
            items = map(self.without_extras, given.values(), value.values())
            return dict(zip(given, items, strict=True))
        return given


def has_unknown_field(error: ValidationError) -> bool:
    return any(each["type"] in UNKNOWN_FIELD_ERRORS for each in error.errors())


def _describe(node: dict[str, Any]) -> _Class:
    is_dict = node["type"] == "typed-dict"
    inner = node if is_dict else node["schema"]
    while "fields" not in inner and "schema" in inner:  # a validator wraps the fields
        inner = inner["schema"]
    declared = inner.get("fields", {})
    if isinstance(declared, list):
        declared = {each["name"]: each for each in declared if isinstance(each, dict)}
    fields = {name: name for name in declared}
    for name, field in declared.items():
        fields |= dict.fromkeys(_first_keys(field.get("validation_alias", [])), name)
    sets_extra = "extra_fields_behavior" in node.get("config", {})
    sets_extra = sets_extra or node.get("extra_behavior") == "allow"  # from `extra_items`
    return _Class(dict if is_dict else node["cls"], fields, sets_extra)


def _first_keys(alias: Any) -> list[str]:
    """An alias is a key, a path of keys, or a list of paths."""
    if isinstance(alias, str):
        return [alias]
    return [path[0] for path in alias] if alias and isinstance(alias[0], list) else alias[:1]


def _matches(candidate: _Class, given: dict[Any, Any], value: Any) -> bool:
    """A dict does not know its TypedDict, so compare the keys that it has kept."""
    if candidate.kind is not dict or type(value) is not dict:
        return type(value) is candidate.kind
    declared = {candidate.fields[key] for key in given if key in candidate.fields}
    is_allowing = candidate.sets_extra and declared and len(value) == len(given)
    return bool(declared == value.keys() or is_allowing)


def _part(value: Any, name: str) -> Any:
    return value.get(name) if isinstance(value, dict) else getattr(value, name, None)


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
