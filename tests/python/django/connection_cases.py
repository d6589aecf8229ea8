"""The store on Django's connection. test_connection.py runs this in the example project."""

from contextlib import suppress
from select import select

from django.db import Error, OperationalError, connection, transaction

from alkstore import StopToken, Unavailable
from alkstore.django import store
from alkstore.django.database import install
from alkstore.testing import enqueued


def install_joins_an_open_transaction():
    with suppress(ZeroDivisionError), transaction.atomic():
        connection.cursor().execute("CREATE TABLE mine (x integer)")
        install()
        assert store.queue("q").enqueue(1) == 1
        raise ZeroDivisionError
    assert connection.introspection.table_names(include_views=True) == []
    with transaction.atomic():
        install()
        install()
    assert store.queue("q").enqueue(1) == 1


def failure():
    try:
        store.queue("q").enqueue(1)
    except Unavailable as error:
        return error
    return None


def a_lost_connection_is_unavailable():
    if connection.vendor == "postgresql":
        with suppress(OperationalError):
            connection.cursor().execute("SELECT pg_terminate_backend(pg_backend_pid())")
    else:
        connection.connection.close()
    assert isinstance(failure(), Error)
    connection.close()
    assert failure() is None
    with transaction.atomic():
        connection.close()
        assert isinstance(failure(), Error)


def a_session_that_ends_in_a_transaction_is_unavailable():
    if connection.vendor != "postgresql":
        return
    for statement in (
        lambda: connection.cursor().execute("SELECT 1"),
        lambda: connection.connection.execute("SELECT 1"),
        lambda: None,  # the commit fails
    ):
        raised = None
        try:
            with store.transaction() as tx:
                tx.connection.execute("SET LOCAL idle_in_transaction_session_timeout = 100")
                select([tx.connection], [], [], 60)
                statement()
        except Unavailable as error:
            raised = error
        assert isinstance(raised, Error | connection.Database.Error)
        assert failure() is None


def the_exactly_once_loop_may_skip_events():
    orders, stop = store.stream("orders"), StopToken()
    orders.publish_batch(range(6))
    for event in orders.consume("c", stop=stop):
        if event.payload in (0, 1, 3):
            continue
        with transaction.atomic():
            if orders.save_offset("c", event.offset, after=event.after):
                store.queue("letters").enqueue(event.payload)
        if event.payload == 5:
            stop.set()
    assert enqueued(store, "letters") == [2, 4, 5]


def run():
    for case in (
        install_joins_an_open_transaction,
        a_lost_connection_is_unavailable,
        a_session_that_ends_in_a_transaction_is_unavailable,
        the_exactly_once_loop_may_skip_events,
    ):
        print("case:", case.__name__, flush=True)
        case()
    print("all cases passed")
