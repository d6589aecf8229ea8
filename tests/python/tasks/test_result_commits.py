"""keep_result adds no commit: one transaction stores the result and acks the job."""

import re
import sqlite3
from contextlib import closing

import psycopg
import pytest

from alkstore.tasks import App

pytestmark = pytest.mark.parametrize("keep_result", [False, True])


def run_one_task(target, keep_result):
    with closing(App(target)) as app:
        app.history(keep_s=600)
        task = app.task(lambda: 7, name="seven", keep_result=keep_result)
        job_id = task.enqueue()
        app.worker(burst=True, scheduler=False).run()
        status = task.get_status(job_id)
        assert (status.state, status.result) == ("succeeded", 7 if keep_result else None)


def test_one_transaction_ends_a_job_on_postgres(pg_url, keep_result):
    with psycopg.connect(pg_url, autocommit=True) as connection:
        connection.execute("""
            CREATE TABLE public.writes (id xid8 DEFAULT pg_current_xact_id());
            CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN INSERT INTO public.writes DEFAULT VALUES; RETURN NULL; END';
            CREATE TRIGGER note AFTER INSERT OR UPDATE ON alkstore._status
            FOR EACH ROW EXECUTE FUNCTION public.note();
            CREATE TRIGGER note AFTER DELETE ON alkstore._job
            FOR EACH ROW EXECUTE FUNCTION public.note()""")
        run_one_task(pg_url, keep_result)
        assert connection.execute("SELECT DISTINCT id FROM public.writes").rowcount == 1


def test_one_transaction_ends_a_job_on_sqlite(sqlite_path, monkeypatch, keep_result):
    connect, transactions = sqlite3.connect, set()

    def traced(*args, **kwargs):
        connection, transaction = connect(*args, **kwargs), None

        def trace(sql):
            nonlocal transaction
            if not connection.in_transaction:
                transaction = object()
            if re.match(r"\s*INSERT INTO alkstore_(ack|settle_batch|set_result)", sql):
                transactions.add(transaction)

        connection.set_trace_callback(trace)
        return connection

    monkeypatch.setattr(sqlite3, "connect", traced)
    run_one_task(sqlite_path, keep_result)
    assert len(transactions) == 1
