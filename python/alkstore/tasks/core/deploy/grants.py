"""The privileges of a worker's role, and the error that names every grant that it lacks."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple, cast

from ...._calls.deploy import denied_objects, suggested_statement
from ....store import Store
from .settings import Change, literal

NO_SCHEDULER = "turn the scheduler off (--no-scheduler)"


class Role(NamedTuple):
    """A database role. On SQLite, nothing is denied."""

    name: str = ""
    schema: str = ""  # quoted if necessary
    denied: frozenset[str] = frozenset()  # functions and views

    @classmethod
    def of(cls, store: Store) -> Role:
        if store._calls.IS_SQLITE:
            return cls()
        call = denied_objects(cast(Any, store._engine)._schema)
        [(name, schema, denied)] = store._engine.execute(call)
        return cls(name, schema, frozenset(denied))

    def may(self, *names: str) -> bool:
        return self.denied.isdisjoint(names)

    def denial(self, names: Iterable[str]) -> str:
        return f"permission denied for {', '.join(sorted(self.denied.intersection(names)))}"

    def advice(self, problems: Mapping[str, str], changes: Sequence[Change]) -> str:
        """Describe `problems`, whose keys name the grants that solve them, and refused changes."""
        text = f"{'; '.join(problems.values())}. As the owner of the schema, run: "
        grants = (f"grant_{kind}({literal(self.name)})" for kind in problems)
        text += suggested_statement(self.schema, grants)
        if "scheduler" in problems:
            text += f"; instead of grant_scheduler, you can {NO_SCHEDULER}"
        if changes:
            text += "; instead of grant_operator, you can run this as an operator: "
            text += suggested_statement(self.schema, map(str, changes))
        return text
