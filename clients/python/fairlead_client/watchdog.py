"""Decides what becomes of handlers that outlive their time limits or their jobs. It has no clock and no threads."""

from __future__ import annotations

import math

from .errors import FairleadError
from .held import Held

LIMIT_SLACK = 0.25
"""Seconds past a time limit in which the agent's own revocation is expected."""

MIN_ABSENCE = 30.0
"""The least seconds without an agent after which jobs are presumed lost: the default ack_wait, after which a leader hands them out again."""

RESTART_WAIT = 11.0
"""Seconds that a stopping worker waits for the successor of a drained agent: ten, and the longest pause until the next attempt to find it."""

MIN_PROBE = 3.0
"""The least seconds that a process has to answer a probe."""

STALL = 0.5
"""Seconds without an answer to a probe after which the agent hears that the process is blocked."""


class Watchdog:
    """Tracks abandoned handlers, and whether one of them blocks the whole process."""

    def __init__(self, concurrency: int, grace: float, cancel_grace: float = 0) -> None:
        self._concurrency = concurrency
        self._grace = grace
        self._cancel_grace = cancel_grace
        self.stopping_since = math.inf
        self.abandoned: dict[str, Held] = {}
        self.probed_at = math.inf  # of the probe that is still unanswered
        self.pinged_at = math.inf  # of the routine probe that is still unanswered
        self.away_since = math.inf  # the end of the last session, until the next one
        self.drained = False  # the agent of the latest session has announced its stop

    def overdue(self, held: Held, now: float) -> str:
        """Return why a running job must be revoked although the agent has not said so, or ""."""
        if now > held.limit + LIMIT_SLACK:
            return "timeout"
        if now > self.away_since + max(held.lease, MIN_ABSENCE):
            return "expired"
        return ""

    def cuts_off(self, held: Held, now: float) -> bool:
        """Report whether a job must be revoked because both the worker and its agent stop, so that its handler can save its state in time."""
        both_stop = self.stopping_since < math.inf and self.drained and now > self.away_since + RESTART_WAIT
        return both_stop and held.may_cut_off and not held.revoked

    def abandons(self, held: Held, now: float) -> bool:
        """Abandon a running handler whose grace has just run out, and report whether it has."""
        if not held.revoked or now < self._grace_begins(held) + self._grace or held.token in self.abandoned:
            return False
        self.abandoned[held.token] = held
        self.probed_at = min(self.probed_at, now)
        return True

    def _grace_begins(self, held: Held) -> float:
        """Return the job's time limit, or since when a stopping worker has been waiting for a job that is no longer its own."""
        interrupted_at = held.revoked_at + (self._cancel_grace if held.revoked == "cancelled" else 0)
        return min(held.limit, max(interrupted_at, self.stopping_since))

    def blocked(self, now: float) -> bool:
        """Report whether no code has run in the handlers' process since one of them was abandoned."""
        return now > self.probed_at + max(self._grace, MIN_PROBE)

    def pings(self, running: list[Held], now: float) -> bool:
        """Report whether a routine probe is due. Only jobs with a time limit can time out because a neighbour blocks."""
        if self.pinged_at < math.inf or all(held.limit == math.inf for held in running):
            return False
        self.pinged_at = now
        return True

    def stalls(self, now: float) -> bool:
        """Report whether no code has run in the handlers' process for a while."""
        return now > self.pinged_at + STALL

    def names(self) -> str:
        return ", ".join(map(repr, self.abandoned.values()))

    def error(self) -> FairleadError | None:
        """Return the error that ends the worker, if it has to end."""
        if 2 * sum(held.revoked == "timeout" for held in self.abandoned.values()) < self._concurrency:
            return None
        return FairleadError("abandoned", f"handlers that ignore their timeout fill half of the worker's slots: {self.names()}")
