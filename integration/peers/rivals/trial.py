"""Sends jobs to one system, and records what its sender and its worker report about them."""

from __future__ import annotations

import json
import math
import random
import time
from collections.abc import Sequence
from typing import NamedTuple

from .figures import Job, Window, peak_slots
from .sandbox import Sandbox, TrialError
from .systems import System

SLOTS = 20
HANG = -1.0  #: A job of this length runs until the trial releases it.
QUIET_TENANTS = 10
QUIET_RATE = 3  #: The quiet tenants together send this many jobs a second.
QUIET_SECONDS = 0.2
REFILL = 20  #: A backlog is refilled once it lacks this many jobs.


class Backlog(NamedTuple):
    """A tenant that always has about `depth` jobs waiting."""

    tenant: str
    seconds: float
    depth: int


class Trial:
    """One system on an empty store, with one worker and one sender. Any method can raise TrialError."""

    def __init__(self, system: System, sandbox: Sandbox, limit: int) -> None:
        self._sandbox = sandbox
        self._tenant_limit = limit if limit and system.limits_running_jobs else SLOTS
        self._jobs: list[Job] = []  # A job's index is its id.
        self._backlogs: list[Backlog] = []
        self._events, self._offset = sandbox.folder / "events", 0
        self._events.touch()
        self._release = sandbox.folder / "release"
        address = system.start(sandbox, limit)
        sandbox.env.update(ADDRESS=address, EVENTS=str(self._events), RELEASE=str(self._release), SLOTS=str(SLOTS), LIMIT=str(limit))
        # The worker goes first, because it creates the tables of the systems on PostgreSQL.
        sandbox.start("the worker", [*system.app, "work"])
        sandbox.wait_for_log("the worker is ready")
        self._sender = sandbox.start("the sender", [*system.app, "send"])
        # These jobs open the connections. They also show Fairlead a second tenant, without which it holds nobody back.
        for _ in range(3):
            self.wait_for("ended", self.send("warm-up", 0))

    def jobs_of(self, prefix: str) -> list[Job]:
        """Return the jobs of the tenants whose names begin with the prefix."""
        return [job for job in self._jobs if job.tenant.startswith(prefix)]

    def send(self, tenant: str, seconds: float, count: int = 1) -> list[Job]:
        """Hand jobs to the sender, without waiting for their publish."""
        first, now = len(self._jobs), time.time()
        self._jobs += [Job(tenant, now) for _ in range(count)]
        # The lengths vary by a fifth, or all slots would come free at the same moment.
        orders = [{"id": n, "tenant": tenant, "seconds": seconds * random.Random(n).uniform(0.8, 1.2)} for n in range(first, first + count)]
        print(json.dumps(orders), file=self._sender.stdin, flush=True)
        return self._jobs[first:]

    def keep_backlog(self, backlog: Backlog) -> None:
        """Publish a backlog, which play and wait_for_starts refill.

        Nothing is refilled before that, because the refills would compete with this publish on a slow server.
        """
        self._backlogs.append(backlog)
        self.wait_for("stored", self.send(*backlog))

    def wait_for(self, event: str, jobs: Sequence[Job]) -> None:
        """Block until all these jobs have been "stored", "started" or "ended"."""

        def happened() -> bool:
            self._read_events()
            return all(getattr(job, event) < math.inf for job in jobs)

        self._sandbox.wait_until(f"every job to be {event}", happened)

    def wait_for_starts(self, jobs: Sequence[Job], seconds: float) -> None:
        """Block until all these jobs have started, but at most for the given time."""
        deadline = time.time() + seconds
        while time.time() < deadline and any(job.started == math.inf for job in jobs):
            time.sleep(0.02)
            self._advance()

    def play(self, seconds: int, quiet: bool = True) -> tuple[Window, list[Job]]:
        """Let time pass, and return the jobs that the quiet tenants sent, at the same random times on every system."""
        begin, dice = time.time(), random.Random(1)
        window = Window(begin, begin + seconds)
        due = sorted(dice.uniform(*window) for _ in range(QUIET_RATE * seconds if quiet else 0))
        sent: list[Job] = []
        while due or time.time() < window.end:
            while due and due[0] <= time.time():
                due.pop(0)
                sent += self.send(f"quiet{len(sent) % QUIET_TENANTS}", QUIET_SECONDS)
            self._advance()
            self._check_backlogs()
            time.sleep(0.02)
        return window, sent

    def finish(self) -> None:
        """Prove that the system worked, so that a broken one cannot pass for an unfair one.

        The handlers stop hanging and sleeping. Every quiet job must then start, and so must a new job.
        """
        self._release.touch()
        self.wait_for("started", [*self.jobs_of("quiet"), *self.send("last", 0)])
        self._sandbox.check_alive()
        if (peak := peak_slots(self._jobs)) > SLOTS:
            raise TrialError(f"{peak} jobs ran at a time on {SLOTS} slots")
        for tenant in sorted({job.tenant for job in self._jobs}):
            if (peak := peak_slots([job for job in self._jobs if job.tenant == tenant])) > self._tenant_limit:
                raise TrialError(f"{tenant} ran {peak} jobs at a time, so its limit of {self._tenant_limit} was not in force")

    def _advance(self) -> None:
        self._sandbox.check_alive()
        self._read_events()
        for tenant, seconds, depth in self._backlogs:
            missing = depth - sum(job.started == math.inf for job in self.jobs_of(tenant))
            if missing >= REFILL:
                self.send(tenant, seconds, missing)

    def _read_events(self) -> None:
        with self._events.open("rb") as events:
            events.seek(self._offset)
            lines = [line for line in events if line.endswith(b"\n")]
        for line in lines:
            self._offset += len(line)
            event, number, at = line.decode().split()
            job = self._jobs[int(number)]
            if getattr(job, event) < math.inf:
                raise TrialError(f"a job of {job.tenant} was {event} twice")
            setattr(job, event, float(at))

    def _check_backlogs(self) -> None:
        for backlog in self._backlogs:
            if not any(job.stored < math.inf and job.started == math.inf for job in self.jobs_of(backlog.tenant)):
                raise TrialError(f"the backlog of {backlog.tenant} ran out, because its publishes were too slow: use an idle machine")
