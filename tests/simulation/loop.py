"""Virtual time. Greenlets take the place of threads, and run in the order of their wake-ups."""

import heapq
import itertools
from math import inf

from greenlet import GreenletExit, getcurrent, greenlet

START = 1000.0  # of the monotonic clock
EPOCH = 1_900_000_000
SWITCH_S = 0.00005  # the time that a thread takes to wake up


class Process:
    """A group of threads that are killed together."""

    def __init__(self, name):
        self.name, self.is_alive, self.threads = name, True, []

    def call(self, execute, work):
        """Make a database call, which by default takes no time."""
        return execute(work)


class Loop:
    def __init__(self):
        self.now = START
        self._events, self._order, self._main = [], itertools.count(), getcurrent()
        self._outside = Process("simulation")

    @property
    def process(self):
        return getattr(getcurrent(), "process", self._outside)

    def time(self):
        return EPOCH + self.now

    def call_later(self, delay_s, function):
        heapq.heappush(self._events, (self.now + delay_s, next(self._order), function))

    def spawn(self, function, process=None, delay_s=0.0):
        thread = greenlet(function, self._main)
        thread.process = process or self.process
        thread.process.threads.append(thread)
        self.call_later(delay_s, thread.switch)
        return thread

    def suspend(self):
        """Wait until an event resumes this thread. A killed one cannot wait in its cleanup."""
        if not self.process.is_alive:
            raise GreenletExit
        self._main.switch()

    def sleep(self, seconds):
        self.call_later(seconds, getcurrent().switch)
        self.suspend()

    def kill(self, process):
        """End the threads of a process. Call this outside any thread."""
        process.is_alive = False
        for thread in process.threads:
            thread.throw()

    def run_for(self, seconds):
        ends_at = self.now + seconds
        while self.now < ends_at:
            self.now, _, function = heapq.heappop(self._events)
            function()


class Signal:
    """An event for one waiting thread, which resets itself when the wait returns."""

    def __init__(self, loop):
        self._loop, self._is_set, self._resume = loop, False, None

    def notify(self):
        self._is_set = True
        if self._resume:
            self._loop.call_later(SWITCH_S, self._resume)

    def wait(self, timeout_s=None):
        waiter = getcurrent()

        def resume():
            if self._resume is resume:  # otherwise this wait has already ended
                self._resume = None
                waiter.switch()

        if not self._is_set:
            self._resume = resume
            if timeout_s is not None and timeout_s < inf:
                self._loop.call_later(max(timeout_s, SWITCH_S), resume)
            self._loop.suspend()
        was_set, self._is_set = self._is_set, False
        return was_set
