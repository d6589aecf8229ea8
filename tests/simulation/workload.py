"""The producers of a seed's jobs, and the operator who disturbs its consumers."""

from functools import partial

from alkstore._calls.reserved import NOTICE_TENANT
from tests.simulation.consumers import MAX_BACKOFF_S

ARRIVALS_S = 6.0
LEASE_S = 6  # the longest jobs outlast it, and need heartbeats
LOOP_LEASE_S = 15  # consume() sends none
QUIET_S = 14.0


def payload(run_s, fails=False, at_most_once=False):
    """Describe a job. If it `fails`, it does so only in its first attempt."""
    return {"run_s": run_s, "fails": fails, "at_most_once": at_most_once}


def random_workload(simulation):
    """Return the functions to run, each in its own thread."""
    producers = [Producer(simulation, name) for name in simulation.scenario.queues]
    operators = [Operator(simulation, producers)] if "events" in simulation.scenario.modes else []
    return [each.run for each in producers + operators]


def _wait_for_start(simulation):
    """Return when the arrivals end."""
    if "burst" not in simulation.scenario.modes:
        simulation.loop.sleep(QUIET_S if "quiet start" in simulation.scenario.modes else 0.5)
    return simulation.loop.now + ARRIVALS_S


class Producer:
    def __init__(self, simulation, name):
        self._simulation, self._scenario = simulation, simulation.scenario
        self._features, self._random = self._scenario.queues[name], simulation.random(name)
        has_loops = self._scenario.has_loops(name)
        self._long_s = [0.3, 1.5] if has_loops else [0.3, 0.3, 1.5, 1.5, 1.5, LEASE_S + 2]
        lease_s = LOOP_LEASE_S if has_loops else LEASE_S
        self.queue = simulation.store.queue(name, visibility_timeout_s=lease_s)

    def run(self):
        loop, random, queues = self._simulation.loop, self._random, len(self._scenario.queues)
        self._set_limits()
        ends_at = _wait_for_start(self._simulation)
        if "backlog" in self._scenario.modes:
            is_slow = {"rate", "serial keys"} & {*self._features}
            for _ in range(3):
                self._enqueue((30 if is_slow else 150) // queues, [0.0005], long_share=0.007)
            return
        per_s, long_share = random.choice([2, 6, 12]) / queues, random.choice([0, 0.02, 0.1])
        while loop.now < ends_at:
            self._enqueue(random.choice([1] * 14 + [5, 20]), [0.002, 0.002, 0.03], long_share)
            loop.sleep(random.expovariate(per_s))

    def some_queue(self):
        """Return the queue or one of its tenants."""
        if "notices" in self._features and self._random.random() < 0.3:
            return self.queue.tenant(NOTICE_TENANT)
        if self._scenario.has_tenants(self.queue.name) and self._random.random() < 0.9:
            tenants = 40 if "many tenants" in self._features else 3
            return self.queue.tenant(self._random.randrange(tenants))
        return self.queue

    def _set_limits(self):
        limit = {"concurrency": 2} if "limit" in self._features else {}
        self.queue.set_limit(**limit, rate=10 if "rate" in self._features else None)
        if "tenant limit" in self._features:
            slots = 10 if "backlog" in self._scenario.modes else 1
            self.queue.set_limit(concurrency=slots, per_tenant=True)
        if "shared limit" in self._features:
            self.queue.set_shared_limit(concurrency=3)

    def _enqueue(self, count, short_s, long_share):
        random, options = self._random, {}

        def uses(feature, chance):
            return feature in self._features and random.random() < chance

        if uses("serial keys", 0.7):
            options["serial_key"] = f"key {random.randrange(4)}"
        elif uses("delays", 0.3):
            options["delay_s"] = random.choice([1, 2, 4])
        if uses("priorities", 1):
            options["priority"] = random.randrange(3)
        if uses("few attempts", 0.7):
            options["max_attempts"] = random.choice([1, 2])
        payloads = []
        for _ in range(count):
            run_s = random.choice(self._long_s if random.random() < long_share else short_s)
            payloads.append(payload(run_s, uses("retries", 0.2), uses("at_most_once", 0.7)))
        self._simulation.enqueue(self.some_queue(), payloads, **options)


class Operator:
    """Causes one of the events below about every second. Each gets a consumer and a queue."""

    def __init__(self, simulation, producers):
        self._simulation, self._loop, self._producers = simulation, simulation.loop, producers
        self._random = simulation.random("operator")

    def run(self):
        simulation, choose = self._simulation, self._random.choice
        events = [self.deploy, self.kill, self.outage, self.failing_claims]
        events += [self.pause, self.new_limit, self.reschedule, self.batch]
        if simulation.scenario.engine == "postgres":
            events += [self.lost_reply, self.open_claim]
        ends_at = _wait_for_start(simulation)
        while self._loop.now < ends_at:
            self._loop.sleep(0.01 + self._random.expovariate(1))
            consumer = choose([c for c in simulation.consumers if not c.stop.is_set()])
            event, queue = choose(events), choose(self._producers).some_queue()
            simulation.trace(f"causes {event.__name__} with {consumer.name} and {queue.name}")
            event(consumer, queue)

    def deploy(self, consumer, queue):
        if consumer.excused_until < self._loop.now and not consumer.loses_reply:
            consumer.stop.set()
            self._simulation.start(consumer.plan)

    def kill(self, consumer, queue):
        self._simulation.checks.killed.add(consumer)
        self._loop.call_later(0, partial(self._loop.kill, consumer))
        consumer.stop.set()
        self._simulation.start(consumer.plan)

    def outage(self, consumer, queue):
        live = [each for each in self._simulation.consumers if not each.stop.is_set()]
        for each in self._random.choice([[consumer], live]):
            each.outage_until = self._loop.now + 1
            each.excuse(1 + MAX_BACKOFF_S)
        self._loop.sleep(2)  # a longer outage would end leases

    def lost_reply(self, consumer, queue):
        consumer.loses_reply = True

    def failing_claims(self, consumer, queue):
        self._simulation.failing_queue = queue.name
        self._loop.sleep(1)
        self._simulation.failing_queue = None

    def open_claim(self, consumer, queue):
        self._simulation.locked_queue = self._base(queue).name
        self._loop.sleep(0.5)
        self._simulation.locked_queue = None

    def pause(self, consumer, queue):
        paused = self._random.choice([queue, self._base(queue)])
        paused.pause()
        self._loop.sleep(self._random.choice([0.3, 2]))
        paused.resume()

    def new_limit(self, consumer, queue):
        base = self._base(queue)
        old = base.get_shared_limit()
        base.set_shared_limit(concurrency=1)
        self._loop.sleep(2)
        base.set_shared_limit(concurrency=old and old.concurrency)

    def reschedule(self, consumer, queue):
        [job_id] = self._simulation.enqueue(queue, [payload(0.002)], delay_s=3600)
        self._loop.sleep(self._random.choice([0.3, 2]))
        queue.reschedule(job_id, delay_s=0)

    def batch(self, consumer, queue):
        simulation, other = self._simulation, self._random.choice(self._producers).queue
        payloads = [payload(self._random.choice([0.03, 1.5]))] * 4
        with simulation.database.statement(), simulation.store.transaction() as tx:
            [parent] = simulation.enqueue(queue, [payload(0.002)], tx=tx)
            children = simulation.enqueue(other, payloads, tx=tx)
            queue.add_children(parent, other.name, children, tx=tx)

    def _base(self, queue):
        return self._simulation.store.queue(queue.name.partition("/")[0])
