"""The reads of a task after an explicit `using(tenant=None)`."""

from inspect import unwrap
from typing import Any

from ..._calls import Call, listings
from ..._calls.arguments import integer, split_tenant
from ..._calls.methods import call_method
from ..._calls.status import STATUS_COLUMNS, Counts, Status, to_status
from ..._calls.transaction import Tx
from ...job import JobRecord
from ...queue import Queue
from ...results import Attempt, Progress, to_progress


class TenantlessQueue(Queue[Tx]):
    """A base queue whose reads treat the jobs of its tenants as unknown."""

    @call_method
    def get_job(self, job_id: int, *, tx: Tx | None = None) -> Call[JobRecord | None]:
        call: Call[JobRecord | None] = self._with_tenants("get_job", job_id, tx)
        return call.then(lambda job: job if job and job.queue == self.name else None)

    @call_method
    def get_history(self, job_id: int, *, tx: Tx | None = None) -> Call[list[Attempt]]:
        call: Call[list[Attempt]] = self._with_tenants("get_history", job_id, tx)
        return call.then(lambda attempts: [each for each in attempts if each.queue == self.name])

    @call_method
    def get_status(self, job_id: int, *, tx: Tx | None = None) -> Call[Status[Any]]:
        call: Call[Status[Any]] = self._with_tenants("get_status", job_id, tx)
        return call.then(lambda found: found if found.queue == self.name else _unknown(found))

    @call_method
    def get_counts(self, *, tx: Tx | None = None) -> Call[Counts]:
        return listings.counts(self._calls, self.name, with_tenants=False).within(tx)

    def _with_tenants(self, method: str, job_id: int, tx: Tx | None) -> Call[Any]:
        """Describe the call of a `Queue` method, without executing it."""
        call: Call[Any] = unwrap(getattr(Queue, method))(self, job_id, tx=tx)
        return call

    def _progress(self, job_id: int) -> Call[Progress]:
        call = self._calls.get_batch(self.name, integer("job_id", job_id))
        return call.then(
            lambda row: row[1:] if row and split_tenant(row[0])[1] is None else None
        ).then(to_progress)


def _unknown(status: Status[Any]) -> Status[Any]:
    return to_status([status.job_id, None, "unknown", *[None] * (len(STATUS_COLUMNS) - 3)])
