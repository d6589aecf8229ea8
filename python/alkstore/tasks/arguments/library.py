"""The names with which a conversion first needs pydantic. Import this module lazily."""

try:
    from pydantic import ConfigDict as ConfigDict
    from pydantic import PydanticUserError as PydanticUserError
    from pydantic import RootModel as RootModel
    from pydantic import TypeAdapter as TypeAdapter
    from pydantic import ValidationError as ValidationError
except ImportError as error:
    raise ImportError(
        "alkstore.tasks requires pydantic 2: install alkstore with its tasks extra, or run "
        f'pip install "pydantic>=2.14" ({error})'
    ) from error
