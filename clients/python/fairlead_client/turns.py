"""The order in which the sleeps and waits of a run end. It is that of their outcomes, so a race has the same winner in every run."""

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

    def learn(self, steps: Iterable[Mapping[str, Any]]) -> None:
        """Record the outcomes among a job's steps. Any step whose value is a time may be a sleep."""
        stored_at = -math.inf
        for index, step in enumerate(steps):
            with suppress(KeyError, ValueError):
                stored_at = max(stored_at, unix_time(step["at"]))  # the order of the list counts, even if a clock went back
                if step.get("signal"):
                    self.expect(Call("signal", step["name"]), stored_at, index)
                elif isinstance(step["value"], str):
                    self.expect(Call("step", step["name"]), max(stored_at, unix_time(step["value"])), index)

    def expect(self, call: Call, at: float, index: float = math.inf) -> None:
        """Record an outcome, unless it is known."""
        if call not in self._ended:
            self._pending.setdefault(call, (at, index))

    def knows(self, call: Call) -> bool:
        return call in self._pending

    def enter(self, call: Call, branch: object, now: float) -> None:
        self._ended.discard(call)  # the name of an invalid sleep can be used again
        self._callers[call] = branch, now

    def hold(self, call: Call, now: float) -> None:
        """Make a call whose outcome is known wait for its turn."""
        self._held[call] = now
        self.first = min(call, self.first or call, key=self._pending.__getitem__)

    def leave(self, call: Call) -> None:
        """Record that a step, a sleep or a wait has ended."""
        self._ended.add(call)
        self._pending.pop(call, None)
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
        self.leave(call)
        return 0
