"""A shop with FastAPI, async SQLAlchemy and PostgreSQL.

Placing an order commits the order, a confirmation job and a stream event in one transaction.

    pip install '.[postgres]' asyncpg fastapi honcho httpx2 pytest 'sqlalchemy[asyncio]' uvicorn
    cd examples/fastapi
    export DATABASE_URL=postgresql://localhost/shop
    honcho start  # runs the web server and a worker (see Procfile)
    curl -X POST 'localhost:5000/orders?email=ada@example.com'
    alkstore tail orders --from start --url $DATABASE_URL  # prints the events
    ALKSTORE_TEST_URL=postgresql://localhost/postgres python -m pytest

The worker runs in a separate process, so restarting the web server does not interrupt jobs, and a
CPU-bound job does not block requests. You can run any number of web servers and workers.
"""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from fastapi import FastAPI, HTTPException, Request
from sqlalchemy import func, make_url, select
from sqlalchemy.ext.asyncio import async_sessionmaker, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

import alkstore


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    confirmed: Mapped[bool] = mapped_column(default=False)


sessions = async_sessionmaker()


@asynccontextmanager
async def database(app: FastAPI | None = None) -> AsyncIterator[dict[str, Any]]:
    url = os.environ["DATABASE_URL"]
    engine = create_async_engine(make_url(url).set(drivername="postgresql+asyncpg"))
    sessions.configure(bind=engine)
    alkstore.install(url)  # in production, install and create tables in a migration
    async with engine.begin() as connection:
        await connection.execute(select(func.pg_advisory_xact_lock(1)))  # serializes startup
        await connection.run_sync(Base.metadata.create_all)
    async with alkstore.open_async(url) as store:
        yield {"store": store}
    await engine.dispose()


app = FastAPI(lifespan=database)


@app.post("/orders", status_code=201)
async def create_order(email: str, request: Request) -> int:
    store = request.state.store
    async with sessions.begin() as session:
        session.add(order := Order(email=email))
        await session.flush()  # assigns order.id
        await store.queue("confirmations").enqueue({"order": order.id}, tx=session)
        await store.stream("orders").publish({"order": order.id, "email": email}, tx=session)
        return order.id


@app.get("/orders/{id}")
async def get_order(id: int) -> dict[str, Any]:
    async with sessions() as session:
        if order := await session.get(Order, id):
            return {"email": order.email, "confirmed": order.confirmed}
    raise HTTPException(404)


async def confirm(job: alkstore.AsyncJobHandle) -> None:
    async with sessions.begin() as session:
        order = await session.get_one(Order, job.payload["order"])
        print("Sending confirmation to", order.email, flush=True)  # send the email here
        order.confirmed = True
        if not await job.ack(tx=session):
            # Raising rolls the transaction back, because another worker may be running the job.
            raise alkstore.Fail("the lease expired before the job finished")


async def run_worker() -> None:
    stop = alkstore.StopToken.on_signals()
    async with database() as state:
        handlers = {"confirmations": confirm}
        await alkstore.Worker(state["store"], handlers, concurrency=10, stop=stop).run()


if __name__ == "__main__":
    asyncio.run(run_worker())
