"""What the jobs do, for every queue. Each finished job appends a byte to a file."""

import os
import urllib.request
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID, uuid4

from pydantic import BaseModel

KIND, QUEUE = os.environ["BENCH_KIND"], os.environ["BENCH_QUEUE"]
URL, REDIS = os.environ["BENCH_URL"], os.environ["BENCH_REDIS"]

_marks = os.open(os.environ["BENCH_MARKS"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
_opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Line(BaseModel):
    id: int
    sku: str
    price: Decimal
    tags: list[str] = []
    note: str | None = None


class Order(BaseModel):
    id: UUID
    created_at: datetime
    email: str
    lines: list[Line]


def order(lines: int) -> Order:
    items = [
        Line(id=n, sku=f"SKU-{n:06}", price=Decimal(f"{n}.50"), tags=["new", "sale"])
        for n in range(lines)
    ]
    return Order(id=uuid4(), created_at=datetime.now(UTC), email="ada@example.org", lines=items)


def run(number: int) -> int:
    if KIND == "http":
        with _opener.open(os.environ["BENCH_HTTP"]) as response:
            response.read()
    os.write(_marks, b".")
    return number
