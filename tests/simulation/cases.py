"""Hand-written scenarios. Besides its own assertions, each gets the checks of every run."""

from collections import Counter
from functools import partial
from itertools import pairwise

from tests.simulation.checks import LISTING_S
from tests.simulation.scenario import Scenario, WorkerPlan
from tests.simulation.workload import LEASE_S, payload

CASES = {"postgres": {}, "sqlite": {}}
SHORT, LONG = payload(0.0005), payload(1.5)


def case(function, engines=CASES):
    for engine in engines:
        CASES[engine][function.__name__] = function


def postgres_case(function):
    case(function, ["postgres"])


def one_queue(engine, *workers, features=(), modes=()):
    return Scenario(engine, {"q": [*features]}, [*workers] or [WorkerPlan(["q"])], [*modes])


def producing(produce):
    """Return the workload of a function that takes the simulation and its queue."""
    return lambda simulation: [lambda: produce(simulation, simulation.store.queue("q"))]


def backlog(*payloads):
    return producing(lambda simulation, queue: simulation.enqueue(queue, payloads))


@case
def released_jobs_start_again_without_a_notification(engine, simulate):
    jobs = backlog(*[SHORT] * 10, payload(0.3), *[SHORT] * 10)
    checks = simulate(one_queue(engine, modes=["no notifications"]), jobs).checks
    assert checks.releases
    assert checks.runs[-1].started_at - checks.runs[0].started_at < 0.4


@case
def limited_jobs_behind_a_slow_one_are_released_once(engine, simulate):
    def produce(simulation, queue):
        queue.set_limit(concurrency=10, per_tenant=True)
        simulation.enqueue(queue.tenant("a"), [SHORT] * 100 + [LONG] + [SHORT] * 20)
        simulation.enqueue(queue.tenant("b"), [SHORT] * 150)

    checks = simulate(one_queue(engine, features=["tenant limit"]), producing(produce)).checks
    assert max(checks.releases.values()) == 1


@case
def short_jobs_are_prefetched_into_half_of_a_limit(engine, simulate):
    def produce(tenants, limit, simulation, queue):
        queue.set_limit(**limit)
        for target in [*map(queue.tenant, tenants)] or [queue]:
            simulation.enqueue(target, [payload(0.0003)] * (300 // (len(tenants) or 1)))

    for feature, tenants, limit in (
        ("limit", "", {"concurrency": 10}),
        ("shared limit", "abc", {"concurrency": 10}),
        ("tenant limit", "abcde", {"concurrency": 2, "per_tenant": True}),
    ):
        jobs = producing(partial(produce, tenants, limit))
        checks = simulate(one_queue(engine, features=[feature]), jobs).checks
        assert checks.most_held == 5, f"{feature}: {checks.most_held} jobs at once"
        assert len(checks.claim_sizes) < 68, f"{feature}: {len(checks.claim_sizes)} claims"


@case
def workers_fill_a_limit_and_never_exceed_it(engine, simulate):
    def produce(simulation, queue):
        queue.set_limit(concurrency=10)
        simulation.enqueue(queue, [SHORT] * 200 + [payload(0.2)] * 20 + [SHORT] * 50)

    scenario = one_queue(engine, *[WorkerPlan(["q"], concurrency=4)] * 3, features=["limit"])
    assert simulate(scenario, producing(produce)).checks.most_held == 10


@case
def a_long_job_keeps_no_slot_from_an_idle_worker(engine, simulate):
    """Only the first worker is free for it. Its claim ends with jobs that have no limit."""

    def produce(simulation, queue):
        queue.set_limit(concurrency=10)
        simulation.enqueue(simulation.store.queue("r"), [SHORT] * 600)
        simulation.loop.sleep(0.1)
        simulation.enqueue(queue, [payload(0.1)] + [SHORT] * 5 + [LONG] + [SHORT] * 14)

    plans = [WorkerPlan(["q", "r"]), WorkerPlan(["q"])]
    scenario = Scenario(engine, {"q": ["limit"], "r": []}, plans, ["backlog"])
    checks = simulate(scenario, producing(produce)).checks
    long_job, *later = (checks.jobs[job_id].runs[0] for job_id in range(607, 622))
    waited_s = max(run.started_at for run in later) - long_job.started_at
    assert waited_s < 0.3, f"a job waited {waited_s:.2f} s"


@case
def a_worker_that_has_caught_up_sends_its_last_outcome_first(engine, simulate):
    def produce(simulation, queue):
        for _ in range(5):
            simulation.loop.sleep(0.3)
            simulation.enqueue(queue, [payload(0.02)])

    for concurrency in 1, 2:
        scenario = one_queue(engine, WorkerPlan(["q"], concurrency=concurrency))
        checks = simulate(scenario, producing(produce)).checks
        delays_s = [checks.settled_at[run.job_id] - run.started_at - 0.02 for run in checks.runs]
        assert max(delays_s) < scenario.round_trip_s, f"acks took {delays_s}"


@postgres_case
def the_jobs_of_a_cooldown_are_claimed_together(engine, simulate):
    def produce(simulation, queue):
        for _ in range(500):
            simulation.loop.sleep(0.02)
            simulation.enqueue(queue, [SHORT])

    checks = simulate(one_queue(engine, modes=["slow claims"]), producing(produce)).checks
    waits_s = [run.started_at - checks.jobs[run.job_id].enqueued_at for run in checks.runs]
    # Each claim adds 0.4 s to the pause, and a slow start needs several.
    assert max(waits_s[-100:]) < 0.5, f"a job waited {max(waits_s[-100:]):.2f} s"


@case
def workers_that_have_caught_up_share_long_jobs(engine, simulate):
    def produce(simulation, queue):
        for target, delay_s in (queue, 0), (queue, 1), (queue.tenant("a"), 0):
            simulation.enqueue(target, [SHORT] * 30)
            simulation.loop.sleep(1)
            long_jobs.append(simulation.enqueue(target, [LONG] * 3, delay_s=delay_s))
            simulation.loop.sleep(3)

    long_jobs = []
    checks = simulate(one_queue(engine, *[WorkerPlan(["q"])] * 3), producing(produce)).checks
    assert not checks.releases
    for job_ids in long_jobs:
        assert len({checks.jobs[job_id].runs[0].consumer for job_id in job_ids}) == 3


@case
def an_early_release_keeps_the_order_and_the_attempts(engine, simulate):
    checks = simulate(one_queue(engine), backlog(SHORT, SHORT, LONG, *[SHORT] * 20)).checks
    assert checks.releases == Counter([4, 5, 6, 7])
    assert [run.job_id for run in checks.runs] == list(checks.jobs)
    assert {run.counted_attempt for run in checks.runs} == {1}


@case
def jobs_behind_long_ones_are_released_once(engine, simulate):
    jobs = backlog(*[SHORT] * 100, *[payload(5)] * 2, *[SHORT] * 100)
    checks = simulate(one_queue(engine, WorkerPlan(["q"], concurrency=2)), jobs).checks
    assert max(checks.releases.values()) == 1


@case
def long_jobs_are_not_prefetched(engine, simulate):
    checks = simulate(one_queue(engine), backlog(*[payload(0.3)] * 6)).checks
    assert set(checks.claim_sizes) == {1}


@case
def acks_and_claims_are_batched(engine, simulate):
    checks = simulate(one_queue(engine), backlog(*[SHORT] * 1000)).checks
    assert checks.calls < 50, f"{checks.calls} calls"


@case
def queues_take_turns_at_one_handler(engine, simulate):
    def produce(simulation, _):
        for name, jobs in ("a", 30), ("b", 10), ("c", 10):
            simulation.enqueue(simulation.store.queue(name), [payload(0.005)] * jobs)

    scenario = Scenario(engine, {name: [] for name in "abc"}, [WorkerPlan([*"abc"], prefetch=0)])
    checks = simulate(scenario, producing(produce)).checks
    assert "".join(checks.jobs[run.job_id].queue for run in checks.runs) == "abc" * 10 + "a" * 20


@case
def a_chain_dies_of_its_failed_step(engine, simulate):
    """The steps alternate between two queues of one tenant. The outermost one has `always`."""

    def produce(simulation, _):
        queues = [simulation.store.queue(name).tenant("a") for name in "abababa"]
        with simulation.database.statement(), simulation.store.transaction() as tx:
            steps = [simulation.enqueue(queue, [SHORT], tx=tx)[0] for queue in queues[:-1]]
            steps += simulation.enqueue(
                queues[-1], [payload(0.3, fails=True)], max_attempts=1, tx=tx
            )
            for n, (parent, child) in enumerate(pairwise(steps)):
                queues[n].add_children(parent, queues[n + 1].name, [child], always=n == 0, tx=tx)
                simulation.checks.jobs[parent].must_die = n > 0

    scenario = Scenario(engine, {name: ["tenants"] for name in "ab"}, [WorkerPlan([*"ab"])])
    failed, last = simulate(scenario, producing(produce)).checks.runs
    # On SQLite, a worker finds such a parent of a tenant like a delayed job, in its next listing.
    took_s = last.started_at - failed.started_at
    assert took_s < (1 if engine == "postgres" else 6 * LISTING_S), f"{took_s:.2f} s"


@case
def a_cancelled_job_keeps_its_turn_and_slot_until_its_handler_ends(engine, simulate):
    def produce(options, simulation, queue):
        queue.set_limit(concurrency=None if options else 1)
        queue = simulation.store.queue("q", visibility_timeout_s=LEASE_S)
        first, _ = simulation.enqueue(queue, [payload(run_s), SHORT], **options)
        simulation.loop.sleep(1)
        assert queue.cancel(first)
        simulation.checks.expected_warnings.append(
            f"job {first} in queue 'q': the ack was rejected"
        )

    run_s = LEASE_S + 2  # so that only heartbeats keep the turn
    for options in {"serial_key": "k"}, {}:
        scenario = one_queue(engine, WorkerPlan(["q"], prefetch=0), WorkerPlan(["q"], prefetch=0))
        cancelled, following = simulate(scenario, producing(partial(produce, options))).checks.runs
        assert 0 <= following.started_at - cancelled.started_at - run_s < 0.3
