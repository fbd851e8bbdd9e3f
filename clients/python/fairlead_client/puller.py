"""The engine's requests for jobs.

A worker has one pull open, and a slot is free once the agent has confirmed its job's result. While the agent invites overlapping pulls,
a handler that acks need not wait for either: a further pull carries the ack, and asks for the slot's next job.
"""

from __future__ import annotations

import logging
import threading
import time
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol
from urllib.parse import quote

from .connection import Connection
from .errors import FairleadError, spelled
from .held import Delivery, Held, Settings
from .messages import frames
from .pause import Pause
from .prefetch import BATCH_WAIT, WINDOW
from .settling import LINGER, LIST, Settlement, encode

log = logging.getLogger("fairlead_client")

MAX_PULL = 10_000
"""Messages that the agent lets one pull ask for."""

MAX_PULLS = 16
"""Pulls that are open at once."""

OVERLAP_SHARES = 8
"""A further pull must ask for more than one part in so many of what the open ones ask for."""

CARRY_WAIT = 0.005
"""Seconds that an ack waits for a pull to carry it."""

MAX_CARRIED_OUTPUT = 4096
"""Characters of an output that a pull carries. A full list of them stays below the 4 MiB that the agent takes."""

Result = tuple[Held, Settlement]


class Demand(NamedTuple):
    """What the engine could pull for."""

    session: str  #: "" while it must not pull
    free: int  #: slots without a held job, including the allowance of a worker that prefetches
    taken: int  #: slots that are in use outside the session
    running: int  #: handlers
    extra: int = 0  #: slots to declare for jobs that wait for a handler
    least: int = 0  #: a pull for fewer jobs is deferred


class Holder(Protocol):
    """The engine, as its puller sees it. The puller holds the engine's lock during each call."""

    def demand(self) -> Demand:
        """Count the slots."""

    def note_invitation(self, session: str, invitation: bytes) -> None:
        """Record a response's invitation to prefetch, which may be empty."""

    def take(self, jobs: list[Delivery], session: str, revoked: dict[str, str], *, prefetched: bool) -> None:
        """Hold and start the jobs of one response. ``revoked`` has the reasons, by token, of revocations that may have overtaken it."""

    def confirm(self, results: list[Result], statuses: list[str]) -> list[Result]:
        """Let go of the jobs whose results the agent has answered. Return the results that must be sent again. It wakes nobody."""

    def settle(self, results: list[Result]) -> None:
        """Send results in settle requests, until the agent has answered them."""

    def end_if_final(self, refused: FairleadError) -> bool:
        """End the work if no waiting mends this, and report whether it is so."""


@dataclass(eq=False)
class Pull:
    """A pull, from its request until its jobs have started."""

    number: int
    size: int
    demand: Demand
    connection: Connection
    results: list[Result]  #: what it carries, until its response
    jobs: list[Delivery] = field(default_factory=list)  #: those that wait for the responses to earlier pulls
    revoked: dict[str, str] = field(default_factory=dict)


class Puller:
    """Takes jobs, never more than the engine has free slots.

    Each open pull has a thread and a connection. Of the other threads, the one that has the turn waits until the next pull is due.
    """

    def __init__(self, settings: Settings, engine: Holder, changed: threading.Condition, stop: threading.Event) -> None:
        self._settings = settings
        self._engine = engine
        self._stop = stop
        self._turn = threading.Lock()
        self._pause = Pause()

        self._changed = changed  # the engine's lock, which guards what follows
        self._open: list[Pull] = []  # in the order of their numbers
        self._number = 0  # of the latest pull
        self._invited = ""  # the session, if the latest response has invited overlapping pulls
        self._pending: list[Result] = []  # acks that wait for a pull
        self._pending_since = 0.0
        self._started_at = 0.0  # when the latest jobs started
        self._queue = ""  # of the latest job
        self._threads: list[threading.Thread] = []  # beside the one that calls run
        self._idle_threads = 1
        self._idle_connections: list[Connection] = []
        self._limited = False  # the capsule's concurrency was logged

    def run(self) -> None:
        """Pull until stop is set, and no pull is open."""
        self._work()
        for thread in self._threads:
            thread.join()

    def shut(self, how: int) -> None:
        """End the connections of the open pulls."""
        with self._changed:
            for pull in self._open:
                pull.connection.shut(how)

    def close(self) -> None:
        """Close the connections that no pull uses."""
        while self._idle_connections:
            self._idle_connections.pop().close()

    def carry(self, held: Held, settlement: Settlement) -> bool:
        """Keep a result for the next pull if that can carry it, and report whether it is so. The caller holds the lock.

        Any result but a plain ack can change which job comes next, so its slot stays taken until the agent has applied it. A response
        waits for the acks of its pull, so those of other queues than the latest job's go alone: such a queue may have lost its leader.
        """
        plain = settlement["result"] == "ack" and not held.revoked and len(settlement.get("output", "")) <= MAX_CARRIED_OUTPUT
        if not plain or not self._invited or held.delivery["queue"] != self._queue or self._stop.is_set():
            return False
        self._pending.append((held, settlement))
        if len(self._pending) == 1:
            self._pending_since = time.monotonic()
        if len(self._pending) == 1 or not self._settings.prefetch or self._next_size(self._engine.demand()):
            self._changed.notify_all()
        return True

    def revoke_early(self, token: str, reason: str) -> None:
        """Note the revocation of a job that an open pull may still bring. The caller holds the lock."""
        for pull in self._open:
            pull.revoked[token] = reason

    def _work(self) -> None:
        while pull := self._await_pull():
            try:
                self._receive(pull, self._ask(pull))
            except FairleadError as refused:
                self._fail(pull, refused)

    def _await_pull(self) -> Pull | None:
        """Return the next pull once it is due, or None at the stop."""
        with self._turn, self._changed:
            while not self._stop.is_set():
                demand, now = self._engine.demand(), time.monotonic()
                if demand.session != self._invited:
                    self._invited = ""
                if not self._invited:
                    self._settle_pending()
                if size := self._next_size(demand):
                    wait = self._started_at + LINGER - now if self._invited and demand.running else 0
                    if wait <= 0:
                        return self._add(size, demand)
                    self._changed.wait(wait)
                elif self._pending and (wait := self._pending_since + (BATCH_WAIT if demand.least > 1 else CARRY_WAIT) - now) > 0:
                    self._changed.wait(wait)
                else:
                    self._settle_pending()
                    self._changed.wait()
            self._settle_pending()
            return None

    def _settle_pending(self) -> None:
        self._engine.settle(self._pending)
        self._pending = []

    def _next_size(self, demand: Demand) -> int:
        """Return how many jobs a new pull may ask for. A slot whose ack travels with a pull is free."""
        if not demand.session or self._open and (not self._invited or len(self._open) == MAX_PULLS):
            return 0
        requested = sum(pull.size for pull in self._open)
        carried = sum(len(pull.results) for pull in self._open) + min(len(self._pending), LIST)
        free = demand.free + carried - requested
        return min(free, MAX_PULL) if free > requested // OVERLAP_SHARES and free >= demand.least else 0

    def _add(self, size: int, demand: Demand) -> Pull:
        connection = self._idle_connections.pop() if self._idle_connections else Connection(self._settings.path)
        self._number += 1
        pull = Pull(self._number, size, demand, connection, self._pending[:LIST])
        del self._pending[:LIST]
        self._open.append(pull)
        self._idle_threads -= 1
        if not self._invited:
            self.close()
        elif not self._idle_threads:
            self._add_thread()
        return pull

    def _add_thread(self) -> None:
        thread = threading.Thread(target=self._work, name=f"{self._settings.capsule}_pull", daemon=True)
        try:
            thread.start()
        except RuntimeError:  # the process may have no more threads, so the next pull waits for one that is open
            self._invited = ""
            self._settle_pending()
        else:
            self._threads.append(thread)
            self._idle_threads += 1

    def _ask(self, pull: Pull) -> bytes:
        """Return the jobs of the first preferred capsule that has some. If none has, wait for jobs of the worker's own."""
        settings = self._settings
        lease = f"&lease={spelled(settings.lease)}" if settings.lease is not None else ""
        headers = settings.pull_headers(pull.demand.taken, pull.demand.extra)
        if not settings.preferred:  # the agent orders the pulls of one capsule only
            headers["Fairlead-Pull-Number"] = str(pull.number)
        results = encode([settlement for _, settlement in pull.results]) if pull.results else b""

        def ask(capsule: str, wait: str) -> bytes:
            path = f"/v1/capsules/{quote(capsule, safe='')}/pull?max={pull.size}&wait={wait}&session={pull.demand.session}{lease}"
            return pull.connection.call("POST", path, results, headers)

        for capsule in settings.preferred:
            if (body := ask(capsule, "0s")) or self._stop.is_set():
                return body
        if pull.demand.extra:  # only a new pull can withdraw those slots
            return ask(settings.capsule, spelled(WINDOW))
        if pull.demand.taken or results:  # only a new pull can declare those slots again, and only the response confirms results
            return ask(settings.capsule, "1s")
        # A preferred capsule with a higher consumer_priority makes the worker's own stand by, so it must be asked again soon.
        return ask(settings.capsule, "2s" if settings.preferred else "30s")

    def _receive(self, pull: Pull, body: bytes) -> None:
        jobs = list(frames(body))
        failures = jobs.pop(0)[0]["settle_failed"] if jobs and "settle_failed" in jobs[0][0] else []
        statuses = {failure["token"]: failure["status"] for failure in failures}
        self._pause.over()
        with self._changed:
            self._note_limit(pull)
            self._invited = pull.demand.session if b"fairlead-overlap" in pull.connection.fields else ""
            if self._settings.prefetch:
                self._engine.note_invitation(pull.demand.session, pull.connection.fields.get(b"fairlead-prefetch", b""))
            self._engine.settle(self._engine.confirm(pull.results, [statuses.get(held.token, "ok") for held, _ in pull.results]))
            pull.results = []
            self._finish(pull, jobs)

    def _fail(self, pull: Pull, refused: FairleadError) -> None:
        with self._changed:
            self._invited = ""
            # The agent may have refused the pull for its results. If not, it refuses the next one too, which carries none.
            over = self._stop.is_set() or not pull.results and self._engine.end_if_final(refused)
            self._engine.settle(pull.results)
            pull.results = []
            alone = len(self._open) == 1  # pulls that fail together share one pause
        if alone and not over:
            if refused.status == 503:
                log.warning("%s: %s", self._settings.capsule, refused)
            self._pause.take()
        with self._changed:
            self._finish(pull, [])

    def _finish(self, pull: Pull, jobs: list[Delivery]) -> None:
        """Note that a pull has returned, and start the jobs of each response that has no open pull before it."""
        self._idle_threads += 1
        self._idle_connections.append(pull.connection)
        pull.jobs = jobs
        if not jobs:
            self._open.remove(pull)
        while self._open and self._open[0].jobs:
            first = self._open.pop(0)
            self._engine.take(first.jobs, first.demand.session, first.revoked, prefetched=first.demand.extra > 0)
            self._started_at, self._queue = time.monotonic(), first.jobs[-1][0]["queue"]
            first.jobs = []  # an idle thread keeps no payloads
        if self._pending or self._stop.is_set() or not self._invited or self._next_size(self._engine.demand()):
            self._changed.notify_all()  # otherwise the thread that has the turn would wake for nothing

    def _note_limit(self, pull: Pull) -> None:
        """Warn, once, that the capsule keeps handlers of this worker idle."""
        concurrency, fields = self._settings.concurrency, pull.connection.fields
        limit = int(fields.get(b"fairlead-concurrency", concurrency))
        if not self._limited and (limit < concurrency - pull.demand.taken or b"fairlead-limited" in fields):
            self._limited = True
            log.warning(
                "capsule %s lets all its workers run %d jobs at once, but this worker has %d handlers: raise capsules[].concurrency in the agent's configuration",
                self._settings.capsule, limit, concurrency,
            )  # fmt: skip
