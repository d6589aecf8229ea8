"""Strict type checkers accept correct uses of the package and reject incorrect ones."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

PROGRAM = """
import sqlite3
from datetime import timedelta

import psycopg
from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession
from sqlalchemy.orm import Session

import alkstore


def send(job: alkstore.JobHandle) -> None:
    print(job.payload, job.claim_expires_at.year)


async def post(job: alkstore.AsyncJobHandle) -> bool:
    return await job.ack()


def main(store: alkstore.Store, own: sqlite3.Connection, session: Session) -> None:
    emails, mail = store.queue("emails"), store.outbox("mail")
    job_id: int = emails.enqueue({"to": 7})
    other_id: int | None = emails.enqueue({"to": 7}, unique_key="7", delay_s=0.5)
    revived: list[int] = emails.revive(dead.id for dead in emails.dead_jobs())
    print(other_id, revived, emails.pause())
    record: alkstore.JobRecord | None = emails.get_job(job_id, tx=own)
    mail.enqueue({"to": 7}, tx=session)
    with store.transaction() as tx, store.lock("nightly", timedelta(hours=1)) as lock:
        tx.connection.execute("SELECT 1")
        ids: list[int] = emails.enqueue_batch([1, lock.held, record], tx=tx)
        print(ids)
    by_name, by_queue, by_outbox = {"emails": send}, {emails: send}, {mail: send}
    alkstore.Worker(store, by_name, concurrency=8, drain_s=None).run()
    alkstore.Worker(store, by_queue, stop=alkstore.StopToken.on_signals()).run()
    alkstore.Worker(store, by_outbox, check_in=False, sweep_s=60).run()
    alkstore.Worker(store, {"emails": send, mail: lambda job: print(job.id)}).run()
    alkstore.Worker(store, {"emails": post, mail: send}, timeout_s=30).run()
    for job in emails.consume("worker-1", batch=10, poll_s=timedelta(seconds=1)):
        done: bool = job.ack()
        print(done)
    mail.run(send, stop=alkstore.StopToken())
    mail.run(post)

    @store.lock("nightly", 60)
    def double(number: int) -> int:
        return 2 * number

    print(double(1) + 1)


async def awaited(
    own: psycopg.AsyncConnection[tuple[object, ...]],
    connection: AsyncConnection,
    session: AsyncSession,
) -> None:
    async with alkstore.open_async("app.db", pool_size=3) as store:
        emails: alkstore.AsyncQueue = store.queue("emails")
        job_id: int = await emails.enqueue({"to": 7}, tx=own)
        other_id: int | None = await emails.enqueue({"to": 7}, unique_key="7", tx=own)
        print(other_id, await emails.discard([job_id]))
        record: alkstore.JobRecord | None = await emails.get_job(job_id, tx=connection)
        async with store.transaction() as tx, store.lock("nightly", timedelta(hours=1)) as lock:
            await tx.execute("SELECT 1")
            ids: list[int] = await emails.enqueue_batch([1, lock.held, record], tx=tx)
            print(ids)
        async for job in emails.consume("worker-1", stop=alkstore.StopToken()):
            handle: alkstore.AsyncJobHandle = job
            done: bool = await handle.ack(tx=session)
            print(done)
        await store.run_schedules(alkstore.StopToken())
        await alkstore.Worker(store, {"emails": post, emails: send}, concurrency=100).run()
        await store.outbox("mail").run(post)

        @store.lock("nightly", 60)
        async def double(number: int) -> int:
            return 2 * number

        print(await double(1) + 1)
"""

WRONG = """

def blocks(job: alkstore.AsyncJobHandle) -> None:
    print(job.payload)


async def wrong(
    store: alkstore.Store,
    own: sqlite3.Connection,
    session: AsyncSession,
    other: alkstore.AsyncStore,
) -> None:
    alkstore.Worker(store, {"emails": 1}).run()
    store.outbox("mail").run(send, stop="now")
    store.queue("emails").consume(batch="many")
    store.queue("emails").enqueue(1, tx=session)
    store.queue("emails").get_job(store.queue("emails").enqueue(1, unique_key="k"))
    await other.queue("emails").enqueue(1, tx=own)
    await other.queue("emails").enqueue(1, delay=5)
    other.queue("emails").enqueue(1)
    alkstore.Worker(other, {"emails": post}).run()
    alkstore.Worker(other, {"emails": blocks})
"""

CHECKERS = {
    "mypy": ["mypy", "--strict", "--cache-dir", "cache"],
    "pyright": ["basedpyright", "--level", "error", "--pythonpath", sys.executable],
}


@pytest.mark.parametrize("checker", CHECKERS)
def test_type_checkers_reject_only_the_incorrect_uses(checker: str, tmp_path: Path) -> None:
    (tmp_path / "pyrightconfig.json").write_text('{"typeCheckingMode": "strict"}')
    (tmp_path / "program.py").write_text(PROGRAM + WRONG)
    command = [sys.executable, "-m", *CHECKERS[checker], "program.py"]
    done = subprocess.run(command, text=True, capture_output=True, timeout=300, cwd=tmp_path)
    assert done.returncode == 1, done.stderr
    found = re.findall(r"program\.py:(\d+)(?::\d+)?(?: -|:) error", done.stdout)
    end = (PROGRAM + WRONG).count("\n")
    assert sorted(set(map(int, found))) == list(range(end - 9, end + 1))
