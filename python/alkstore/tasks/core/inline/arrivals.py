"""The jobs that other calls may have stored, but have not begun to run."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from threading import Lock
from weakref import WeakValueDictionary

type Job = tuple[str, int]  # its queue and ID


class Ticket:
    """Stands for one enqueue call."""


class Arrivals:
    """Lets a call wait for such a job, which may have the `serial_key` of the call's own job."""

    def __init__(self) -> None:
        self._storing: set[Ticket] = set()  # the calls that do not know their IDs yet
        self._held: WeakValueDictionary[Job, Ticket] = WeakValueDictionary()
        self._own: ContextVar[tuple[Ticket, ...]] = ContextVar("alkstore.arrivals", default=())
        self._lock = Lock()

    @contextmanager
    def storing(self) -> Iterator[None]:
        """Enclose an enqueue call, from before it stores its jobs until it runs or holds them."""
        self._storing.add(ticket := Ticket())
        token = self._own.set((*self._own.get(), ticket))
        try:
            yield
        finally:
            self._own.reset(token)
            self._storing.discard(ticket)

    def hold(self, jobs: Iterable[Job]) -> Ticket:
        """Expect jobs after a commit. They are forgotten with the ticket, as after a rollback."""
        ticket = Ticket()
        with self._lock:
            self._held.update((job, ticket) for job in jobs)
        return ticket

    def begin(self, jobs: Iterable[Job]) -> None:
        """The current call has begun to run these jobs."""
        self._storing.difference_update(self._own.get()[-1:])
        with self._lock:
            for job in jobs:
                self._held.pop(job, None)

    def is_other_storing(self) -> bool:
        return bool(self._storing.difference(self._own.get()))

    def held_before(self, queue: str, job_id: int) -> list[int]:
        """Return the older IDs that are held in a queue, whether or not they are committed."""
        with self._lock:
            return [older for name, older in self._held if name == queue and older < job_id]
