"""Brings jobs from the client's engine, which owns the session and the leases, to a kombu consumer."""

from __future__ import annotations

import logging
import math
import threading
from collections import deque
from functools import partial
from collections.abc import Sequence
from typing import Callable, NamedTuple

from .. import engine, failure_log
from ..connection import configured
from ..crew import Crew, skipped
from ..driver import Driver
from ..errors import FairleadError, spelled
from ..held import Listener, Settings
from ..messages import Message
from ..settling import Settlement
from .errors import translate
from .inbox import Inbox

SOON = 0.001  # seconds: the shortest snooze


class Demand(NamedTuple):
    """What a consumer asks for."""

    capsule: str
    slots: int
    helper: bool  #: extend leases in a helper process, because user code may hold this one's GIL
    preferred: tuple[str, ...] = ()  #: capsules that are emptied first, in this order


class Job:
    """A job in the hands of a consumer. Any thread may settle it, and only the first settlement counts."""

    def __init__(self, feed: Feed, message: Message, received: float) -> None:
        self.feed = feed
        self.message = message
        self._received = received
        self.on_revoked: Callable[[], object] | None = None  #: called by the consumer's thread
        self.on_answered: Callable[[], object] | None = None  #: called when the consumer settles it by acking or rejecting its message

    @property
    def settled(self) -> bool:
        return self.message.token not in self.feed.jobs

    def settle(self, result: str, **fields: object) -> None:
        """Settle the job, and log a failure. That is only a warning, because Celery reports the error itself."""
        if (result in ("nack", "reject") or fields.get("cause") == "error") and not self.settled and not self.message.revoked_reason:
            failure_log.report(self.message, str(fields["reason"]), logging.WARNING)
        self.feed.settle({"token": self.message.token, "result": result, **fields})

    def skip_if_late(self) -> None:
        """Settle a job that was revoked, or has used up much of its time limit, while its consumer was busy."""
        if settlement := skipped(self.message, self._received):
            self.feed.settle(settlement)

    def allow_cut_off(self) -> None:
        """Have the job revoked if the agent stops too. Call it only while the worker is shutting down."""
        self.feed._listener.allow_cut_off(self.message.token)

    def give_back(self, reason: str, delay: float = SOON, **fields: object) -> None:
        """Return a job that has not started, without using an attempt."""
        self.settle("snooze", delay=spelled(delay), cost=0, reason=reason, **fields)


class Feed(Crew):
    """Holds as many jobs as the demand has slots, and offers each to ``deliver`` in the thread that runs the inbox.

    The jobs of the ``earlier`` feeds, which must have been stopped, use some of those slots until they are settled.
    """

    def __init__(self, demand: Demand, socket: str | None, inbox: Inbox, deliver: Callable[[Job], object], earlier: Sequence[Feed] = ()) -> None:
        super().__init__(deliver)
        self.demand = demand
        self.jobs: dict[str, Job] = {}  #: the unsettled ones, by token
        self._inbox = inbox
        self._arrived: deque[Job] = deque()  # not offered yet
        self._revoked: deque[str] = deque()  # the tokens whose revocation the consumer's thread has not heard of yet
        self._stop = threading.Event()
        self._earlier = list(earlier)
        self._successor: Feed | None = None
        self._counting = threading.RLock()  # so that the engine gets the newest count last
        self._started = False
        for feed in earlier:
            feed._successor = self
        # No task is ever abandoned: Celery's pool decides what becomes of one that does not end.
        # A feed also stops while its worker goes on, so that stop cuts off no task by itself.
        settings = Settings(demand.capsule, demand.slots, None, configured(socket), math.inf, engine.HANG_UP, engine.FLUSH, cuts_off=False)
        self._driver = Driver(settings._replace(preferred=demand.preferred, reserved=self._reserved()), self, self._stop, helper=demand.helper)
        self._thread = threading.Thread(target=self._run, name=f"fairlead-{demand.capsule}", daemon=True)
        self._thread.start()

    @property
    def over(self) -> bool:
        return not self._thread.is_alive()

    def start(self, listener: Listener) -> None:
        super().start(listener)
        self._started = True
        self._recount()

    def stop(self) -> None:
        """Take no more jobs, and return those that were not offered. The others are held until they are settled."""
        self._stop.set()
        self._earlier = []  # it needs no slots any more
        while job := self._next_arrival():
            job.give_back("its consumer stopped")

    def flush(self) -> None:
        """Wait until the agent has all settlements, if the feed is stopped and holds nothing more."""
        if self._stop.is_set() and not self.jobs:
            self._thread.join(engine.HANG_UP + engine.FLUSH)

    def settle(self, settlement: Settlement) -> None:
        if job := self.jobs.pop(settlement["token"], None):
            job.on_revoked = job.on_answered = None
            self._finish(settlement)
            if self._successor is not None:
                self._successor._recount()

    def move_to(self, inbox: Inbox) -> None:
        """Report to another connection's inbox. Nothing runs the old one any more, so its revocations are posted again."""
        self._inbox = inbox
        for _ in range(len(self._revoked)):
            inbox.post(self._report_revocation)

    def wake(self) -> None:
        """Make the consumer's loop run the calls that other threads have left for it."""
        self._inbox.post(lambda: True)

    def _reserved(self) -> int:
        return sum(len(feed.jobs) for feed in self._earlier)

    def _recount(self) -> None:
        with self._counting:
            reserved = self._reserved()
            if self._started and not self._stop.is_set():
                self._listener.reserve(reserved)

    def _run(self) -> None:
        try:
            self._driver.run()
        except FairleadError as error:
            self._inbox.post(partial(_raise, error))
        finally:
            self._driver.close()

    def _dispatch(self, messages: list[Message], received: float) -> None:
        jobs = {message.token: Job(self, message, received) for message in messages}
        self.jobs.update(jobs)
        self._arrived.extend(jobs.values())
        if self._stop.is_set():
            self.stop()
        else:
            self._inbox.post(self._offer)

    def _next_arrival(self) -> Job | None:
        try:
            return self._arrived.popleft()
        except IndexError:
            return None

    def _offer(self) -> bool:
        delivered = False
        try:
            while job := self._next_arrival():
                delivered = bool(self._handler(job)) or delivered
        except BaseException:
            self._inbox.post(self._offer)  # for the rest, if the consumer goes on
            raise
        return delivered

    def _interrupt(self, message: Message) -> None:
        self._revoked.append(message.token)
        self._inbox.post(self._report_revocation)

    def _report_revocation(self) -> None:
        job = self.jobs.get(self._revoked.popleft()) if self._revoked else None  # a move can have posted it twice
        if job is not None and (on_revoked := job.on_revoked) is not None:
            on_revoked()


def _raise(error: FairleadError) -> None:
    raise translate(error)
