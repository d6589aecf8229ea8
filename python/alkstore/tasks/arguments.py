"""Converts a task's arguments to JSON and back, guided by the annotations of its function."""

from __future__ import annotations

import inspect
import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import cached_property, partial
from types import GenericAlias, SimpleNamespace
from typing import Any, get_type_hints

from pydantic import ConfigDict, PydanticUserError, TypeAdapter, ValidationError

from ..calls.arguments import short_repr
from ..errors import InvalidPayload
from .comparison import difference

_CONFIG = ConfigDict(ser_json_bytes="base64", val_json_bytes="base64", ser_json_inf_nan="strings")
_MAX_REPORTED_ERRORS = 5
_UNKNOWN_TYPE = "Use a dataclass, a model or a standard type, or pass an ID instead of the object."


class Parameters:
    """The parameters of a task. `local_names` are those of the scope that declared it."""

    def __init__(self, task: str, function: Callable[..., Any], local_names: Mapping[str, Any]):
        self._task = task
        self.signature = inspect.signature(function)
        inner = inspect.unwrap(function.func if isinstance(function, partial) else function)
        self._global_names = getattr(inner, "__globals__", None) or vars(inspect.getmodule(inner))
        self._local_names = local_names
        self._codecs: dict[str, _Codec] = {}
        with suppress(NameError):  # a forward reference is resolved at first use
            self.resolve()

    def resolve(self) -> None:
        """Evaluate the annotations. Raises NameError or TypeError if one cannot be used."""
        for name, parameter in self.signature.parameters.items():
            if name in self._codecs:
                continue
            annotation = Any if parameter.annotation is parameter.empty else parameter.annotation
            problem = f"task {self._task!r} cannot use the annotation of its parameter {name!r}"
            try:
                self._codecs[name] = _Codec(annotation, self._global_names, self._local_names)
            except NameError as error:
                raise NameError(
                    f"{problem}: {str(error).splitlines()[0]}. Define or import the name at run "
                    "time, outside `if TYPE_CHECKING`."
                ) from error
            except PydanticUserError as error:
                advice = _UNKNOWN_TYPE if error.code == "schema-for-unknown-type" else error.message
                raise TypeError(
                    f"{problem}: pydantic cannot restore {annotation!r} from JSON. {advice}"
                ) from error

    def encode(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
        """Return the `args` and `kwargs` of a payload. Raises InvalidPayload."""
        args, kwargs = self._convert(_Codec.encode, args, kwargs)
        return {"args": args, "kwargs": kwargs}

    def restore(self, payload_text: str) -> tuple[list[Any], dict[str, Any]]:
        """Return the positional and keyword arguments in a payload. Raises InvalidPayload."""
        payload = json.loads(payload_text, parse_float=_exact_number)
        return self._convert(_Codec.restore, payload.get("args") or [], payload.get("kwargs") or {})

    def _convert(
        self,
        convert: Callable[[_Codec, str, Any], Any],
        args: Sequence[Any],
        kwargs: Mapping[str, Any],
    ) -> tuple[list[Any], dict[str, Any]]:
        """Convert each argument with the codec of its parameter. Defaults are not filled in."""
        self.resolve()
        try:
            # Binding the positions and keywords, not the values, shows where each one belongs.
            bound = self.signature.bind(*range(len(args)), **{key: key for key in kwargs})
        except TypeError as error:
            raise self._invalid(error) from None
        converted: dict[int | str, Any] = {}
        for name, keys in bound.arguments.items():
            for key in keys if isinstance(keys, tuple | dict) else [keys]:
                path, value = (name, args[key]) if isinstance(key, int) else (key, kwargs[key])
                try:
                    converted[key] = convert(self._codecs[name], path, value)
                except InvalidPayload as error:
                    raise self._invalid(error) from error.__cause__
        return [converted[n] for n in range(len(args))], {key: converted[key] for key in kwargs}

    def _invalid(self, reason: Exception) -> InvalidPayload:
        return InvalidPayload(
            f"invalid_payload: invalid arguments for task {self._task!r}: {reason}"
        )


class _Codec:
    """Encodes and restores the values of one annotation. `path` names the value in errors."""

    def __init__(
        self, annotation: Any, global_names: dict[str, Any], local_names: Mapping[str, Any]
    ) -> None:
        holder = SimpleNamespace(__annotations__={"value": annotation})
        hint = get_type_hints(holder, global_names, dict(local_names), include_extras=True)["value"]
        # Values are wrapped in a tuple, because pydantic refuses a config for a bare dataclass.
        wrapped: Any = GenericAlias(tuple, (hint,))
        self._adapter: TypeAdapter[Any] = TypeAdapter(wrapped, config=_CONFIG)
        self._adapter.rebuild(_types_namespace={**global_names, **local_names})

    def encode(self, path: str, value: Any) -> Any:
        """Return the JSON form of a value, after checking that it restores to the same value."""
        try:
            [value] = self._adapter.validate_python((value,), strict=True, by_name=True)
        except ValidationError as error:
            raise InvalidPayload(_explain(path, error)) from None
        try:
            return self._encode(path, value, by_alias=True)
        except InvalidPayload:  # a model may write one alias and read another
            pass
        return self._encode(path, value, by_alias=False)

    def _encode(self, path: str, value: Any, by_alias: bool) -> Any:
        dump = partial(
            self._adapter.dump_json, (value,), by_alias=by_alias, round_trip=True, warnings=False
        )
        try:
            [encoded] = json.loads(text := dump(), parse_constant=str)
            if b"null" in text:
                _drop_unset_nulls(encoded, json.loads(dump(exclude_unset=True))[0])
        except (ValueError, TypeError, RuntimeError) as error:
            raise InvalidPayload(f"{path} cannot be encoded as JSON: {error}") from error
        try:
            restored = self.restore(path, encoded)
        except InvalidPayload as error:
            raise InvalidPayload(f"{path} could not be restored from its JSON: {error}") from None
        if problem := difference(path, value, restored):
            raise InvalidPayload(problem)
        return encoded

    def restore(self, path: str, encoded: Any) -> Any:
        # pydantic reads JSON numbers as floats, so a Decimal keeps all digits only as a string.
        text = json.dumps([encoded], default=lambda n: str(n) if self._has_decimal else float(n))
        try:
            return self._adapter.validate_json(text, by_name=True)[0]
        except ValidationError as error:
            raise InvalidPayload(_explain(path, error)) from None

    @cached_property
    def _has_decimal(self) -> bool:
        return "'type': 'decimal'" in repr(self._adapter.core_schema)


def _exact_number(text: str) -> float | Decimal:
    """Parse a JSON number as a float, or as a Decimal if a float would lose digits."""
    number = float(text)
    return (
        number if repr(number) == text or Decimal(repr(number)) == Decimal(text) else Decimal(text)
    )


def _drop_unset_nulls(encoded: Any, only_set: Any) -> None:
    """Remove the model fields that are None by default, so that a partial update stays partial.

    Other defaults are kept, because they may have another value in the worker's process.
    """
    if isinstance(encoded, list) and isinstance(only_set, list):
        for pair in zip(encoded, only_set, strict=False):
            _drop_unset_nulls(*pair)
    elif isinstance(encoded, dict) and isinstance(only_set, dict):
        for key in list(encoded):
            if key in only_set:
                _drop_unset_nulls(encoded[key], only_set[key])
            elif encoded[key] is None:
                del encoded[key]


def _explain(path: str, error: ValidationError) -> str:
    return "; ".join(
        f"{'.'.join(map(str, (path, *each['loc'][1:])))}: {each['msg']}"
        + ("" if each["type"] == "missing" else f" (got {short_repr(each['input'])})")
        for each in error.errors()[:_MAX_REPORTED_ERRORS]
    )
