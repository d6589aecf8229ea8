"""A shop with FastAPI, async SQLAlchemy and PostgreSQL.

Placing an order commits the order, a confirmation job and a stream event in one transaction.

    pip install '.[tasks,postgres]' asyncpg fastapi 'sqlalchemy[asyncio]' uvicorn
    pip install honcho httpx2 pytest
    cd examples/fastapi
    export ALKSTORE_URL=postgresql://localhost/shop
    honcho start  # runs the web server and a worker (see Procfile)
    curl -X POST 'localhost:5000/orders?email=ada@example.com'
    alkstore tail orders --from start  # prints the events
    ALKSTORE_TEST_URL=postgresql://localhost/postgres python -m pytest

The worker runs in a separate process, so restarting the web server does not interrupt jobs, and a
CPU-bound job does not block requests. You can run any number of web servers and workers.
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import cache
from typing import Any

from fastapi import FastAPI, HTTPException, Request
from sqlalchemy import func, make_url, select
from sqlalchemy.ext.asyncio import AsyncEngine, AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

import alkstore
from alkstore.tasks import App, current_job


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    confirmed: Mapped[bool] = mapped_column(default=False)


@cache
def engine() -> AsyncEngine:
    """Return this process's engine. The web server and the worker both create it at first use."""
    url = make_url(os.environ["ALKSTORE_URL"])
    return create_async_engine(url.set(drivername="postgresql+asyncpg"))


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, Any]]:
    url = os.environ["ALKSTORE_URL"]
    alkstore.install(url)  # in production, install and create tables in a migration
    async with engine().begin() as connection:
        await connection.execute(select(func.pg_advisory_xact_lock(1)))  # serializes startup
        await connection.run_sync(Base.metadata.create_all)
    async with alkstore.open_async(url) as store:
        yield {"events": store.stream("orders")}
    await engine().dispose()
    engine.cache_clear()


app = FastAPI(lifespan=lifespan)
tasks = App()  # reads ALKSTORE_URL


@tasks.task(queue="confirmations", max_attempts=5, timeout_s=30)
async def confirm(order_id: int) -> None:
    async with AsyncSession(engine()) as session, session.begin():
        order = await session.get_one(Order, order_id)
        print("Sending confirmation to", order.email)  # send the email here
        order.confirmed = True
        if not await current_job().ack(tx=session):
            # Raising rolls the transaction back, because another worker may be running the job.
            raise alkstore.Fail("the lease expired before the job finished")


@app.post("/orders", status_code=201)
async def create_order(email: str, request: Request) -> int:
    async with AsyncSession(engine()) as session, session.begin():
        session.add(order := Order(email=email))
        await session.flush()  # assigns order.id
        await confirm.using(tx=session).aenqueue(order.id)
        await request.state.events.publish({"order": order.id, "email": email}, tx=session)
        return order.id


@app.get("/orders/{id}")
async def get_order(id: int) -> dict[str, Any]:
    async with AsyncSession(engine()) as session:
        if order := await session.get(Order, id):
            return {"email": order.email, "confirmed": order.confirmed}
    raise HTTPException(404)
