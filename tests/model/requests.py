"""What the reference model remembers about the numbered claims of one instance on one queue."""

from dataclasses import dataclass, field

RETENTION_S = 3600


@dataclass
class Requests:
    highest: int = 0  # A claim needs a higher number than this.
    latest: int | None = None  # The latest request that claimed jobs.
    claims: list[tuple[int, int]] = field(default_factory=list)  # Its job IDs and attempts.
    # Earlier requests that claimed jobs. What find_claims returns for them is unspecified.
    superseded: set[int] = field(default_factory=set)
    kept_until: dict[int, int] = field(default_factory=dict)  # The last second of each request.

    def record(self, request: int, claims: list[tuple[int, int]], last_lease_end: int) -> None:
        if self.latest is not None:
            self.superseded.add(self.latest)
            del self.kept_until[self.latest]
        self.highest, self.latest, self.claims = request, request, claims
        self.kept_until[request] = last_lease_end + RETENTION_S

    def close(self, request: int, now: int) -> None:
        """Keep a request that has claimed nothing from claiming later."""
        self.highest = max(self.highest, request)
        self.kept_until.setdefault(request, now + RETENTION_S)

    def may_be_forgotten(self, now: int) -> bool:
        return any(until < now for until in self.kept_until.values())
