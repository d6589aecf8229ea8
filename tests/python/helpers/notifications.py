"""Observes the wake-up notifications that calls send on PostgreSQL."""

import itertools
from contextlib import closing

import psycopg
from psycopg.sql import SQL, Identifier

END = "end_of_wakes"


class Listener:
    """A session that listens for the wake-up notifications of some queues."""

    def __init__(self, url: str, *queues: str) -> None:
        self._connection = psycopg.connect(url, autocommit=True)
        self._other = psycopg.connect(url, autocommit=True)
        self._queue_of = {self._channel(queue): queue for queue in queues}
        for channel in [*self._queue_of, END]:
            self._connection.execute(SQL("LISTEN {}").format(Identifier(channel)))

    def _channel(self, queue: str) -> str:
        ((channel,),) = self._connection.execute("SELECT alkstore.wake_channel(%s)", [queue])
        return str(channel)

    def wakes(self) -> list[str]:
        """Return the queues that were woken since the last call."""
        # Notifications arrive in commit order, so all earlier ones arrive before this marker.
        self._other.execute(SQL("NOTIFY {}").format(Identifier(END)))
        told = list(itertools.takewhile(lambda n: n.channel != END, self._connection.notifies()))
        assert {notify.payload for notify in told} <= {""}
        return [self._queue_of[notify.channel] for notify in told]

    def close(self) -> None:
        self._connection.close()
        self._other.close()


def enqueue(caller: psycopg.Connection, queue: str = "q") -> None:
    caller.execute("SELECT alkstore.enqueue(%s, '1')", [queue])


# A sequence of calls with and without an effect. A new call needs only a row in sample_calls.py.
CALLS = [
    ("enqueue('q', '1')", ["q"]),
    ("enqueue('q', '2', delay_s => 1000)", ["q"]),
    ("enqueue('q', '3', run_at => '2100-01-01')", ["q"]),
    ("enqueue_batch('q', '[4, 5, 6, 7]')", ["q"]),
    ("enqueue_batch('q', '[]')", []),
    ("enqueue('p', '8')", ["p"]),
    ("enqueue('q', '9', max_attempts => 1)", ["q"]),
    ("claim('q', 'w', 9)", []),
    ("claim('q', 'w')", []),
    ("heartbeat('q', 1, 1)", []),
    ("heartbeat('q', 1, 9)", []),
    ("retry('q', 1, 1, 'oops')", ["q"]),
    ("retry('q', 1, 1, 'oops')", []),
    ("retry('q', 4, 1, NULL, 1000)", ["q"]),
    ("retry('q', 9, 1, 'oops')", []),  # no attempts left: dead
    ("release('q', 5, 1)", ["q"]),
    ("release('q', 5, 1)", []),
    ("fail('q', 6, 1)", []),
    ("fail('q', 6, 1)", []),
    ("ack('q', 7, 1)", []),
    ("ack('q', 7, 1)", []),
    ("ack_batch('q', '{7}')", []),
    ("cancel('q', 5)", []),
    ("cancel('q', 5)", []),
    ("next_due('q')", []),
    ("get_job('q', 1)", []),
    ("wake_channel('q')", []),
    ("mute('q')", []),
    ("sweep_expired('q')", []),
    ("revive('q', 9)", ["q"]),
    ("revive('q', 9)", []),
    ("discard('q', 6)", []),
    ("pause('q')", []),
    ("resume('q')", ["q"]),
    ("resume('q')", []),
    ("set_limit('p', 1)", ["p"]),
    ("set_limit('p', 1)", []),
    ("claim('p', 'w')", []),
    ("release('p', 8, 1, 60)", ["p"]),
    ("release('p', 8, 1, 60)", []),
    ("set_limit('p')", ["p"]),
    ("outbox_enqueue('o', '10')", ["__alkstore_outbox_o"]),
    ("outbox_claim('o', 'w')", []),
    ("outbox_get_job('o', 10)", []),
    ("release('__alkstore_outbox_o', 10, 1)", ["__alkstore_outbox_o"]),
    ("outbox_claim('o', 'w')", []),
    ("retry('__alkstore_outbox_o', 10, 2, 'oops')", ["__alkstore_outbox_o"]),
    ("outbox_cancel('o', 10)", []),
    ("outbox_sweep_expired('o')", []),
    ("outbox_claim_with_capacity('o', 'w')", []),
    ("outbox_claim_with_key_prefetch('o', 'w')", []),
    ("enqueue('q', '11', priority => 9)", ["q"]),
    ("claim_with_capacity('q', 'w', instance => 'i', request => 1)", []),
    ("claim_with_key_prefetch('q', 'w', instance => 'i', request => 1)", []),
    ("find_claims('q', 'i', 1)", []),
    ("settle_batch('q', '{11}', '{1}', '{heartbeat}')", []),
    ("settle_batch('q', '{11}', '{1}', '{release}')", ["q"]),
    ("settle_batch('q', '{11}', '{1}', '{release}')", []),
    ("reschedule('q', 11, 0)", ["q"]),
    ("reschedule('q', 99, 0)", []),
    ("set_payload('q', 11, '0')", ["q"]),
    ("set_payload('q', 99, '0')", []),
    ("enqueue('p', '12', unique_key => 'u')", ["p"]),
    ("replace_job('p', 'u', '0')", ["p"]),
    ("replace_job('p', 'v', '0')", []),
    ("set_history('p', 60)", []),
    ("set_dead_notice('p', 'q')", []),
    ("claim('p', 'w')", []),
    ("set_progress('p', 12, 1, '1')", []),
    ("set_result('p', 12, 1, '1')", []),
    ("ack_with_results('p', '{}', '{}', '{}')", []),
    ("get_status('p', 12)", []),
    ("get_child_results('p', 12)", []),
    ("fail('p', 12, 1)", ["q"]),  # the notice
    ("get_history('p', 12)", []),
    ("is_notice('p', 12)", []),
    ("active_tenants('p')", []),
    ("enqueue('q', '14')", ["q"]),
    ("enqueue_batch('p', '[15, 16]')", ["p"]),
    ("add_children('q', 14, 'p', '{15}')", []),  # the parent is parked
    ("add_children('q', 14, 'p', '{16}')", ["q"]),  # a claim may have skipped it
    ("cancel('p', 15)", ["q"]),
    ("get_batch('q', 14)", []),
    ("get_parent('p', 16)", []),
    ("cancel_batch('q', 14, 0)", []),
    ("set_shared_limit('q', 1)", ["q"]),
    ("set_shared_limit('q', 1)", []),
    ("set_shared_limit('q')", ["q"]),
    ("erase_tenant('t')", []),
    ("purge_history('q', 0)", []),
    ("schedule('s', '@every 1d', 'q', '1')", []),
    ("fire_schedules()", []),  # it is not due
    ("set_schedule('s', 'yearly', 'q', '1', '{3000-01-01}')", []),
    ("extend_calendar('s', 'yearly', '{3001-01-01}')", []),
    ("trigger_schedule('s')", ["q"]),
    ("trigger_run('s', '2000-01-01')", ["q"]),
    ("pause_schedule('s')", []),
    ("resume_schedule('s')", []),
    ("unschedule('s')", []),
    ("trigger_schedule('s')", []),
    ("lead_schedules('w', 60)", []),
    ("resign_schedules('w')", []),
    ("acquire_lock('q', 'w', 60)", []),
    ("renew_lock('q', 'w', 60)", []),
    ("release_lock('q', 'w')", []),
    ("publish('s', '1')", ["__alkstore_stream_s"]),
    ("publish_batch('s', '[2, 3]')", ["__alkstore_stream_s"]),
    ("publish_batch('s', '[]')", []),
    ("subscribe('s', 'c')", []),
    ("read_stream('s', 'c')", []),
    ("last_offset('s')", []),
    ("save_offset('s', 'c', 2)", []),
    ("trim_stream('s')", []),
    ("unsubscribe('s', 'c')", []),
    ("notify('c', '1')", []),
    ("""check_in_tasks('q', '[{"task": "t", "done": 1}]')""", []),
    ("check_in('w', 'q', 1)", []),
    ("check_out('w')", []),
    ("payload_limit()", []),
    ("set_payload_limit(NULL)", []),
    ("notify_default()", []),
    ("set_notify_default(alkstore.notify_default())", []),
    ("version()", []),
]


def told_by_calls(
    listener: Listener, caller: psycopg.Connection, calls: list[tuple[str, list[str]]] = CALLS
) -> list[tuple[str, list[str]]]:
    told = []
    for call, _ in calls:
        caller.execute(f"SELECT alkstore.{call}".encode())
        told.append((call, listener.wakes()))
    return told


class BareListener(Listener):
    """A listener that never calls wake_channel."""

    def _channel(self, queue):
        return queue


def is_heard(url, caller):
    with closing(BareListener(url, "q")) as listener:
        enqueue(caller)
        return listener.wakes() == ["q"]
