"""The behavior in docs/operations/failover.md, with streaming standbys and crashing primaries."""

import shlex
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import alkstore
from alkstore import Event, Store, Unavailable, web
from alkstore._consume import stream as stream_consumer
from alkstore._engines import retries
from tests.harness.server import Server
from tests.harness.standby import Copy, Pair, original, paired
from tests.python.helpers.clock import Clock, after
from tests.python.helpers.commands import failure, run, trouble
from tests.python.helpers.consumers import StreamConsumerThread
from tests.python.helpers.html import SAME_ORIGIN_HEADERS, client
from tests.python.helpers.manual import ROOT, blocks, run_python
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, Gate, is_gone, running

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/operations/failover.md").read_text()
SKIPPED = 100_000_000  # [restored-ids]
LOOKS = [
    *(("doctor",), ("workers",), ("stats",), ("metrics",), ("jobs", "emails"), ("dead", "emails")),
    *(("get", "emails", "1"), ("schedules",), ("locks",), ("streams",)),
]


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with original() as server:
        yield server


@pytest.fixture
def pair(server: Server, request: pytest.FixtureRequest) -> Iterator[Pair]:
    with paired(server, synchronous=getattr(request, "param", False)) as pair:
        yield pair


synchronous = pytest.mark.parametrize("pair", [True], ids=["synchronous"], indirect=True)


@pytest.fixture
def store(pair: Pair) -> Iterator[Store]:
    with alkstore.open(pair.url) as store:
        yield store


def shown(kind: str, pair: Pair) -> str:
    """Return the manual's code block in a language, with these servers and a longer timeout."""
    [block] = blocks(PAGE, kind)
    block = block.replace("connect_timeout=2", "connect_timeout=60")
    return block.replace("postgresql://one,two/app", pair.url.partition("?")[0])


def fill(store: Store, pair: Pair) -> None:
    """Create at least one row in every view."""
    clock = Clock(pair.url)
    clock.hide()
    trouble(store, clock)
    store.schedule("s", "@every 1h", "fired", 1)
    days = [after(86400 * n) for n in range(1, 65)]
    store.set_schedule("calendar", "daily", "fired", 1, run_times=days)
    store.acquire_lock("l", "me", 60)
    store.queue("limited").set_limit(rate=1)
    store.queue("limited").set_shared_limit(rate=1)
    store.queue("shared").tenant("acme").enqueue(1, idempotency_key="event")
    recorded = store.queue("recorded")
    recorded.set_history(60)
    recorded.enqueue(1)
    recorded.ack_batch(recorded.claim_batch("w", 1))
    parent, *children = recorded.enqueue_batch([1, 2])
    recorded.add_children(parent, "recorded", children)
    store.stream("s").publish_batch([1, 2])
    store.stream("s").subscribe("c", after=2)
    with psycopg.connect(pair.url) as connection:
        connection.execute(
            "SELECT alkstore.check_in_tasks('q', %s)", ['[{"task": "t", "done": 1}]']
        )


def views(server: Copy) -> dict[str, list[str]]:
    public = "SELECT viewname FROM pg_views WHERE schemaname = 'alkstore' AND viewname !~ '^_'"
    names = server.sql(public).split()
    return {name: sorted(server.sql(f"TABLE alkstore.{name}").splitlines()) for name in names}


@synchronous
def test_committed_data_survives_a_synchronous_failover(store: Store, pair: Pair) -> None:
    fill(store, pair)
    queue = store.queue("q")
    queue.enqueue_batch([1, 2])
    done, held = queue.claim_batch("w", 2)
    assert done.ack()
    before = views(pair.primary)
    assert all(before.values())

    pair.fall_behind()
    with ThreadPoolExecutor(1) as pool:
        unanswered = pool.submit(queue.enqueue, "never arrives")
        waits = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename <> ''"
        try:
            until(lambda: pair.primary.sql(waits))
        finally:
            pair.crash()
    assert isinstance(unanswered.exception(), Unavailable)
    with pytest.raises(Unavailable):
        queue.enqueue("no server takes it")

    pair.promote()
    assert views(pair.standby) == before
    assert (done.ack(), held.ack()) == (False, True)
    assert queue.enqueue(3) > SKIPPED
    store.stream("s").publish(3)
    old, new = store.stream("s").read("c")
    assert (old.offset, old.payload, new.offset > SKIPPED, new.payload) == (3, 2, True, 3)


@synchronous
def test_a_worker_continues_after_a_failover(
    store: Store, pair: Pair, gate: Gate, caplog: pytest.LogCaptureFixture
) -> None:
    queue = store.queue("q")
    queue.enqueue(1)
    with running(store, {"q": gate}, poll_s=LONG_S):
        until(lambda: gate.begun)
        pair.crash()
        gate.open()
        until(lambda: "PostgreSQL cannot be reached" in caplog.text)
        pair.promote()
        until(lambda: is_gone(queue, 1))
        job_id = queue.enqueue(2)  # only a notification can reveal this job
        until(lambda: is_gone(queue, job_id))
    assert gate.begun == [1, job_id]


def test_an_async_failover_loses_commits_and_skips_their_ids(store: Store, pair: Pair) -> None:
    clock, queue = Clock(pair.url), store.queue("q")
    queue.enqueue_batch(["acked", "claimed"])
    [acked] = queue.claim_batch("old", 1)
    pair.fall_behind()
    assert acked.ack()
    assert store.acquire_lock("l", "old", 60)
    queue.enqueue_batch(["lost"] * 32)
    claimed, *_, lost = queue.claim_batch("old", 99)
    pair.crash()
    pair.promote()

    assert store.acquire_lock("l", "new", 60)
    assert queue.enqueue("new") > SKIPPED
    again, new = queue.claim_batch("new", 99)
    assert (again.id, again.attempt) == (claimed.id, claimed.attempt) == (2, 1)
    assert (claimed.ack(), again.ack()) == (True, False)
    assert (lost.ack(), new.ack()) == (False, True)
    clock.advance(301)
    assert [(job.payload, job.attempt) for job in queue.claim_batch("new", 99)] == [("acked", 2)]


def test_a_reader_with_a_lost_offset_gets_the_new_events(store: Store, pair: Pair) -> None:
    stream = store.stream("s")
    stream.publish("kept")
    until(lambda: pair.standby.sql("SELECT count(*) FROM alkstore.streams") == "1")
    pair.fall_behind()
    stream.publish_batch(["lost"] * 50)
    offset = stream.last_offset()
    pair.crash()
    pair.promote()
    stream.publish("new")
    assert [event.payload for event in stream.read_after(offset)] == ["new"]


@pytest.mark.parametrize(("finds_it_away", "new"), [(True, 99), (False, 1)])
def test_a_stream_consumer_rewinds_after_a_failover_loses_events(
    store: Store, pair: Pair, monkeypatch: pytest.MonkeyPatch, finds_it_away: bool, new: int
) -> None:
    """The consumer's offset now belongs to no event."""
    monkeypatch.setattr(stream_consumer, "_SAVE_INTERVAL_S", LONG_S)
    monkeypatch.setattr(stream_consumer, "_LOCK_TTL_S", LONG_S)
    stream, published = store.stream("s"), threading.Event()

    def promote() -> None:
        pair.promote()
        stream.publish_batch(range(new))

    def work(event: Event) -> None:
        if event.payload == "last":
            published.wait(LONG_S)  # otherwise the crash could lose the response
            pair.crash()
            if not finds_it_away:
                promote()

    class Backoff(retries.Backoff):
        def next_s(self) -> float:
            if finds_it_away:
                promote()
            return 0.0

    monkeypatch.setattr(stream_consumer, "Backoff", Backoff)
    stream.publish("kept")
    lost = [*["lost"] * 50, "last"]
    with StreamConsumerThread(stream, work=work) as follower:
        follower.expect("kept")
        until(lambda: stream.read("c") == [])
        pair.fall_behind()
        stream.publish_batch(lost)
        published.set()
        follower.expect("kept", *lost, *range(new))


def test_a_stream_consumer_on_a_standby_warns_until_the_promotion(
    store: Store, pair: Pair, caplog: pytest.LogCaptureFixture
) -> None:
    store.stream("s").publish("kept")
    pair.catch_up()
    with (
        alkstore.open(pair.standby.url) as standby,
        StreamConsumerThread(standby.stream("s")) as consumer,
    ):
        until(lambda: any("stream 's'" in m and "read-only" in m for m in caplog.messages))
        pair.crash()
        pair.promote()
        consumer.expect("kept")


def test_the_cli_and_dashboard_show_the_same_on_a_standby(
    store: Store, pair: Pair, capsys: pytest.CaptureFixture[str]
) -> None:
    fill(store, pair)
    pair.catch_up()
    assert views(pair.standby) == views(pair.primary)
    for look in LOOKS:
        there, here = (run(capsys, *look, "--url", server.url) for server in pair)
        # The commands that doctor suggests repeat its --url.
        expected = there[1].replace(pair.primary.url, pair.standby.url)
        assert (look, here, there[2]) == (look, (there[0], expected, ""), "")
    for name in ("", "queue", "job", "workers", "schedules", "streams"):
        path = f"/{name}?queue=emails&id=1"
        first, second = (
            client(web.app(server.url, behind_login=True)).get(path) for server in pair
        )
        same = first.text.replace(f".1:{pair.primary.port}", f".1:{pair.standby.port}")
        assert (second.status_code, second.text) == (200, same)

    url = pair.standby.url
    assert "read-only" in failure(capsys, "enqueue", "q", "1", "--url", url)
    assert "on a primary" in failure(capsys, "tail", "s", "--url", url)
    refused = client(web.app(url, behind_login=True, write=True)).post(
        "/pause?queue=q", headers=SAME_ORIGIN_HEADERS
    )
    assert (refused.status_code, "read-only" in refused.text) == (503, True)


def test_the_urls_in_the_manual_find_their_server(
    pair: Pair, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each URL finds its server even if that host is listed last."""
    pair.fall_behind()
    run_python(shown("python", Pair(pair.standby, pair.primary)))
    assert run(capsys, *shlex.split(shown("sh", pair))[1:]) == (0, "no jobs in any queue\n", "")
