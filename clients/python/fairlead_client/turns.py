"""The order in which the calls of a run end. It is that of their outcomes, so a race has the same winner in every run.

Sleeps and waits are timers. A step is ordered against timers, but not against other steps.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from .messages import unix_time

# The client cannot see what a thread or task does between its steps. It assumes that no branch of the handler can go on once no step
# has been under way for a grace period.
BRANCH_GRACE = 1.0  # seconds, if the handler is known to have several branches
LONE_GRACE = 0.02  # otherwise; it lets a branch that has just been started reach its first step
HEAD_START = 0.1  # seconds in which the winner of a race can report its result, before the next sleep or wait ends
# The bounds of the seconds after which a call looks for its rivals again. Waking every held step at each change would be quadratic.
SHORTEST_POLL, LONGEST_POLL = 0.001, 0.05
STEPS_PER_QUESTION = 10  # the length of a list of steps that costs about as much as a question about one wait


class Call(NamedTuple):
    """Identifies a step or a wait within a run. A signal may have the same name as a step."""

    kind: str  # step or signal; a sleep is a step
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name!r}"


class Turns:
    """Decides which call may return. The lock of its Steps guards it. The design notes of the clients have the rules.

    Outcomes have Unix times. All other times are monotonic.
    """

    def __init__(self) -> None:
        self._pending: dict[Call, tuple[float, float]] = {}  # the known outcomes whose calls have not ended: the time and the stored position
        self._ended: set[Call] = set()
        self._callers: dict[Call, tuple[object, float]] = {}  # the branch and the beginning of each call under way
        self._held: dict[Call, float] = {}  # the pending calls that wait for their turn, and since when
        self.first: Call | None = None  #: the earliest of them
        self._missed = 0.0  # the longest grace in which an earlier call did not come
        self._last_branch: object = None  # of the latest turn
        self._last_at = -math.inf
        self._streak = 0  # how many turns in a row have gone to calls that were already under way
        self._repeats = 1  # how many turns in a row have gone to the latest branch

        self._steps: dict[Call, tuple[float, float]] = {}  # like _pending, for the stored steps that are not known to be sleeps
        self._timers: set[Call] = set()  # those under way
        self._missed_rival = 0.0  # like _missed, between a step and a timer
        self._winners: dict[bool, tuple[object, float]] = {}  # the branch and time of the latest turn of a timer (True) and of a step
        self._timer_won = False  # the latest of these was a timer's
        self._alternations = 0  # how often that has changed

    def learn(self, steps: Iterable[Mapping[str, Any]]) -> None:
        """Record the outcomes among a job's steps. Any step whose value is a time may be a sleep."""
        stored_at = -math.inf
        for index, step in enumerate(steps):
            with suppress(KeyError, ValueError):
                stored_at = max(stored_at, unix_time(step["at"]))  # the order of the list counts, even if a clock went back
                if step.get("signal"):
                    self.expect(Call("signal", step["name"]), stored_at, index)
                    continue
                self.add_step(call := Call("step", step["name"]), stored_at, index)
                if isinstance(step["value"], str) and not self.is_step(call):
                    self.expect(call, max(stored_at, unix_time(step["value"])), index)

    def add_step(self, call: Call, at: float, index: float = math.inf) -> None:
        """Record when a step was stored, or is about to be."""
        if call not in self._ended and call not in self._timers:
            self._steps[call] = at, index

    def is_step(self, call: Call) -> bool:
        """Report whether a call is under way, and is no timer."""
        return call in self._callers and call not in self._timers

    def undecided(self, call: Call, now: float) -> list[Call]:
        """Return the timers under way that may have ended before this Unix time, if the call is a step that is newer than the list of steps."""
        if call not in self._steps or self._steps[call][1] != math.inf:
            return []
        return [timer for timer in self._timers if not self.knows(timer) or self._pending[timer][0] <= now]

    def is_cheaper_to_ask(self, waits: int) -> bool:
        """Report whether questions about this many waits cost less than the list of steps."""
        return waits * STEPS_PER_QUESTION <= len(self._ended)

    def skipped(self) -> Call | None:
        """Return the oldest stored step that has not been called. All calls must have ended."""
        return next(iter(self._steps), None)

    def expect(self, call: Call, at: float, index: float = math.inf) -> None:
        """Record an outcome, unless it is known."""
        if call not in self._ended:
            self._pending.setdefault(call, (at, index))

    def knows(self, call: Call) -> bool:
        return call in self._pending

    def enter(self, call: Call, branch: object, now: float, *, timer: bool = True) -> None:
        self._ended.discard(call)  # the name of an invalid sleep can be used again
        self._callers[call] = branch, now
        (self._steps if timer else self._pending).pop(call, None)
        if timer:
            self._timers.add(call)

    def hold(self, call: Call, now: float) -> None:
        """Make a call whose outcome is known wait for its turn."""
        self._held[call] = now
        self.first = min(call, self.first or call, key=self._pending.__getitem__)

    def leave(self, call: Call) -> None:
        """Record that a step, a sleep or a wait has ended."""
        self._ended.add(call)
        self._pending.pop(call, None)
        self._steps.pop(call, None)
        self._timers.discard(call)
        self._callers.pop(call, None)
        self._held.pop(call, None)
        if call == self.first:
            self.first = min(self._held, key=self._pending.__getitem__) if self._held else None

    def take(self, call: Call, now: float, *, branched: bool, limit: float) -> float:
        """Give a held call its turn and return 0, or else return the seconds after which it should ask again, unless another call ends first.

        It waits at most ``limit`` seconds for an earlier outcome whose call is not held.
        """
        if call != self.first:
            return BRANCH_GRACE
        if wait := self._wait_for_rivals(call, self._held[call], now, branched, limit):
            return wait
        branch, began = self._callers[call]
        switches, was_under_way = branch != self._last_branch, began < self._last_at
        wait = grace = 0.0
        if min(self._pending.values()) < self._pending[call]:
            grace = BRANCH_GRACE if branched else LONE_GRACE
            if grace > self._missed:
                wait = min(max(self._held[call], self._last_at) + grace - now, limit)
            elif branched and switches:
                wait = min(self._held[call] + HEAD_START - now, limit)
        if switches:
            wait = max(wait, self._last_at + (HEAD_START / self._streak if was_under_way else LONE_GRACE) - now)
        elif branched and isinstance(branch, int):  # that is a thread's id, and a pool may have given the winner's thread to a rival
            wait = max(wait, self._last_at + HEAD_START / self._repeats - now)
        if wait > 0:
            return wait
        self._missed, self._last_branch, self._last_at = max(self._missed, grace), branch, now
        self._streak = self._streak + 1 if was_under_way else 1
        self._repeats = 1 if switches else self._repeats + 1
        self._note_winner(call, now, branched)
        self.leave(call)
        return 0

    def take_step(self, call: Call, since: float, now: float, *, branched: bool, limit: float) -> float:
        """Like :meth:`take`, for a stored step that has been ready to return since the given time."""
        if not (wait := self._wait_for_rivals(call, since, now, branched, limit)):
            self._note_winner(call, now, branched)
        return wait

    def _wait_for_rivals(self, call: Call, since: float, now: float, branched: bool, limit: float) -> float:
        """Return the seconds after which a step or a timer should ask again, or 0 once the earlier calls of the other sort have returned."""
        grace = self._grace_for_rivals(call, branched)
        if grace > self._missed_rival and (wait := min(since + grace - now, limit)) > 0:
            return min(wait, max((now - since) / 4, SHORTEST_POLL), LONGEST_POLL)
        if grace < math.inf:
            self._missed_rival = max(self._missed_rival, grace)
        branch, began = self._callers[call]
        winner, won_at = self._winners.get(call not in self._timers, (None, -math.inf))
        if not branched or (winner == branch and not isinstance(branch, int)):  # a pool may have given the winner's thread to a rival
            return 0
        return max(won_at + (HEAD_START if began < won_at else LONE_GRACE) / max(self._alternations, 1) - now, 0)

    def _grace_for_rivals(self, call: Call, branched: bool) -> float:
        """Return how long a call waits for the earlier calls of the other sort. It has no bound if one is under way."""
        timer, grace = call in self._timers, 0.0
        own, rivals = (self._pending[call], self._steps) if timer else (self._steps.get(call, (-math.inf, 0)), self._pending)
        for other, place in rivals.items():
            if place >= own:
                continue
            if other in self._callers:
                return math.inf
            if place[1] > own[1] if timer else self._steps.get(other, place) < place:  # the step ended during the sleep, or after it
                grace = BRANCH_GRACE if branched else LONE_GRACE
            elif branched:
                grace = max(grace, LONE_GRACE)
        return grace

    def _note_winner(self, call: Call, now: float, branched: bool) -> None:
        if not branched:
            self._winners, self._alternations = {}, 0
            return
        timer = call in self._timers
        if self._winners and timer != self._timer_won:
            self._alternations += 1
        self._winners[timer], self._timer_won = (self._callers[call][0], now), timer
