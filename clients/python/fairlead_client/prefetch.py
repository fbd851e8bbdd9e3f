"""The jobs that wait in a worker for a handler. The buffer has no clock and no threads, and the engine's lock guards it."""

from __future__ import annotations

import math
from collections import defaultdict, deque
from dataclasses import dataclass

from .held import MAX_SLOTS, Held

WINDOW = 0.1
"""Seconds within which a worker must have finished as many jobs as it holds. A pull for such jobs waits no longer either."""

PATIENCE = 0.2
"""Seconds after which a waiting job goes back."""

LIMIT_SHARES = 20
"""A job goes back earlier if it has waited for one part in so many of its time limit."""

PAUSE = 1.0
"""Seconds for which a worker prefetches nothing after such a wait, or after a job with a lock."""

BATCH_FROM = 3
"""From an allowance of so many jobs for each handler, a pull is deferred until it can ask for one job each, or for as many as wait."""

BATCH_WAIT = 0.02
"""Seconds that an ack waits to travel with such a pull."""

ALL, KEEP_ONE = b"all", b"keep_one"
"""The agent's invitations."""


def check_prefetch(name: str, value: object) -> None:
    """Raise a ValueError that names the option, unless its value is valid."""
    if isinstance(value, bool) or not isinstance(value, int) or not 0 <= value <= MAX_SLOTS:
        raise ValueError(f"{name} {value!r}: use a whole number from 0 to {MAX_SLOTS}")


@dataclass(eq=False, slots=True)
class Waiting:
    """A job that no handler has started. Times are of the monotonic clock."""

    held: Held
    data: bytes
    queue: str
    level: int
    tenant: str
    prefetched: bool  #: its pull has declared more slots than the worker has handlers
    number: int  #: in the order of arrival
    arrived_at: float
    give_back_at: float


class Lane:
    """The waiting jobs of one queue and level that are all prefetched, or all not. Choosing among them rarely needs a look at each."""

    def __init__(self) -> None:
        self.jobs: deque[Waiting] = deque()  #: the oldest first
        self.tenants: dict[str, int] = {}  #: how many of them each has

    def best(self, running: dict[str, int]) -> Waiting:
        """Return the oldest job of a tenant that runs nothing, or else the oldest job."""
        if all(tenant in running for tenant in self.tenants):
            return self.jobs[0]
        return next(job for job in self.jobs if job.tenant not in running)


def _count(counts: dict[str, int], tenant: str, change: int) -> None:
    """Change a tenant's count, and keep none that is 0."""
    if count := counts.pop(tenant, 0) + change:
        counts[tenant] = count


class Buffer:
    """Decides how many jobs may wait, which of them starts next, and which go back."""

    def __init__(self, concurrency: int, per_handler: int) -> None:
        self._concurrency = concurrency
        self._ends: deque[float] = deque(maxlen=per_handler * concurrency)  # of the latest handlers
        self._running: dict[str, int] = {}  # handlers, by tenant
        self._invited = False  # by the latest response
        self._keeps_one = False  # the latest invitation was KEEP_ONE
        self._paused_until = -math.inf
        self._arrivals = 0
        self._lanes: defaultdict[tuple[str, int, bool], Lane] = defaultdict(Lane)
        self.waiting: dict[str, Waiting] = {}  #: by token, the oldest first
        self.invited_in = ""  #: the latest session that has had an invitation
        self.due_at = math.inf  #: no job must go back before this time

    def note_response(self, session: str, invitation: bytes) -> None:
        """Record whether a response of the open session has invited the worker."""
        self._invited = invitation in (ALL, KEEP_ONE)
        if self._invited:
            self.invited_in, self._keeps_one = session, invitation == KEEP_ONE

    def note_arrival(self, held: Held, now: float) -> None:
        if held.delivery.get("lock"):  # such a job holds its lock while it waits
            self._paused_until = now + PAUSE

    def note_start(self, held: Held) -> None:
        _count(self._running, held.delivery["key"], 1)

    def note_end(self, held: Held, now: float) -> None:
        _count(self._running, held.delivery["key"], -1)
        self._ends.append(now)

    def allowance(self, now: float) -> int:
        """Return how many jobs may wait now."""
        while self._ends and now - self._ends[0] > WINDOW:
            self._ends.popleft()
        if not self._invited or len(self._ends) < self._concurrency or now < self._paused_until:
            return 0
        return len(self._ends)

    def least(self, allowance: int) -> int:
        """Return the least number of jobs that a pull asks for."""
        return min(self._concurrency, len(self.waiting)) if allowance >= BATCH_FROM * self._concurrency else 0

    def add(self, held: Held, data: bytes, now: float, *, prefetched: bool) -> None:
        """Let a job wait that has just arrived."""
        self._arrivals += 1
        delivery, give_back_at = held.delivery, now + min(PATIENCE, (held.limit - now) / LIMIT_SHARES)
        job = Waiting(held, data, delivery["queue"], delivery["priority"], delivery["key"], prefetched, self._arrivals, now, give_back_at)
        self.waiting[held.token] = job
        lane = self._lanes[job.queue, job.level, prefetched]
        lane.jobs.append(job)
        _count(lane.tenants, job.tenant, 1)
        self.due_at = min(self.due_at, give_back_at)

    def remove(self, job: Waiting) -> Held:
        del self.waiting[job.held.token]
        lane = self._lanes[job.queue, job.level, job.prefetched]
        lane.jobs.remove(job)
        _count(lane.tenants, job.tenant, -1)
        if not lane.jobs:
            del self._lanes[job.queue, job.level, job.prefetched]
        return job.held

    def start(self, free: int, *, stopping: bool) -> list[Waiting]:
        """Remove and return the jobs that start on so many free handlers, in their order."""
        started: list[Waiting] = []
        while len(started) < free and (job := self._next(stopping, kept=self._keeps_one and free - len(started) == 1)):
            self.note_start(self.remove(job))
            started.append(job)
        return started

    def _next(self, stopping: bool, *, kept: bool) -> Waiting | None:
        """Within the queue of the oldest job, choose the highest level, then a tenant that runs nothing here, then the oldest."""
        running = self._running
        offers = []  # of each lane: the number of its oldest job that may start, and its best job
        for lane in self._lanes.values():
            job = lane.best(running)
            if not job.prefetched or not (stopping or kept):
                offers.append((lane.jobs[0].number, job))
            elif not stopping and job.tenant not in running:
                offers.append((job.number, job))
        if len(offers) < 2:
            return offers[0][1] if offers else None
        queue = min(offers)[1].queue
        return min((job for _, job in offers if job.queue == queue), key=lambda job: (job.level, job.tenant in running, job.number))

    def remove_overdue(self, now: float) -> list[Held]:
        """Remove and return the jobs that have waited too long."""
        if now < self.due_at:
            return []
        overdue = [self.remove(job) for job in list(self.waiting.values()) if job.give_back_at <= now]
        self.due_at = min((job.give_back_at for job in self.waiting.values()), default=math.inf)
        if overdue:
            self._paused_until = now + PAUSE
        return overdue

    def remove_all(self) -> list[Held]:
        """Remove and return all jobs, because the worker stops or their session has ended. That also ends the invitation."""
        self._invited = False
        return [self.remove(job) for job in list(self.waiting.values())]
