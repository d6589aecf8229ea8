"""The names with which a conversion first needs pydantic. Import this module lazily."""

try:
    from pydantic import ConfigDict, PydanticUserError, RootModel, TypeAdapter, ValidationError
except ImportError as error:
    raise ImportError(
        "alkstore.tasks requires pydantic 2: install alkstore with its tasks extra, or run "
        f'pip install "pydantic>=2.14" ({error})'
    ) from error

__all__ = ["ConfigDict", "PydanticUserError", "RootModel", "TypeAdapter", "ValidationError"]
