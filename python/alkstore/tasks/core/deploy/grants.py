"""The privileges of a worker's role, and the error that names every grant that it lacks."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Sized
from contextlib import contextmanager
from typing import Any, NamedTuple, cast

from ...._calls.deploy import ROLE_AND_QUOTED_NAME, denied_objects, suggested_statement
from ...._engines.target import Target, url
from ....errors import Unavailable, is_missing_privilege
from ....store import Store
from .settings import Change, QueueSettings, literal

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

    def grant(self, *kinds: str) -> str:
        """Return the statement that gives the role these grants."""
        calls = (f"grant_{kind}({literal(self.name)})" for kind in kinds)
        return suggested_statement(self.schema, calls)

    def advice(self, problems: Mapping[str, str], changes: Sequence[Change] = ()) -> str:
        """Describe `problems`, whose keys name the grants that solve them, and refused changes."""
        text = f"{'; '.join(problems.values())}. As the owner of the schema, run: "
        text += self.grant(*problems)
        if "scheduler" in problems:
            text += f"; instead of grant_scheduler, you can {NO_SCHEDULER}"
        if changes:
            text += "; instead of grant_operator, you can run this as an operator: "
            text += suggested_statement(self.schema, map(str, changes))
        return text


@contextmanager
def naming_grants(
    target: Callable[[], Target],
    schema: str,
    periodic: Sized,
    limits: Sized,
    settings: QueueSettings,
) -> Iterator[None]:
    """Name an application's grants if its role has none, so that the block cannot open a store."""
    try:
        yield
    except Unavailable as error:
        if not is_missing_privilege(error.__cause__ or error):
            raise
        from ...._engines.postgres import connections  # psycopg is optional

        with connections.connect(connections.parameters(url(target()))) as connection:
            [row] = connection.execute(ROLE_AND_QUOTED_NAME, (schema,))
        problems = {"worker": str(error)}
        if periodic:
            problems["scheduler"] = "cannot run schedules"
        if limits or settings.history or settings.hook:
            problems["operator"] = "cannot set the declared limits and queue settings"
        raise Unavailable(Role(*row).advice(problems)) from None
