"""Converts a task's arguments to JSON and back, guided by the annotations of its function."""

# There is no __all__, which would make these names public.
from .codec import WrongType as WrongType
from .parameters import Parameters as Parameters
from .parameters import ReturnValue as ReturnValue
