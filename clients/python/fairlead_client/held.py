"""The engine's record of one job, and the interfaces between the engine and the handlers."""

from __future__ import annotations

import math
import os
import socket
import time
from typing import Any, NamedTuple, Protocol
from urllib.parse import quote

from .messages import FRAMES, moment
from .settling import Settlement

Delivery = tuple[dict[str, Any], bytes]

MAX_SLOTS = 100_000
"""The most slots that the agent lets a worker declare."""


class Settings(NamedTuple):
    """What an engine needs to know. Durations are seconds."""

    capsule: str
    concurrency: int
    lease: float | None
    path: str  #: of the agent's socket; "" is looked up at each connect
    abandon_after: float
    hang_up: float
    flush: float
    process: str = ""  #: names the handlers' process, whose sessions crash together
    preferred: tuple[str, ...] = ()  #: capsules that are asked in this order, without waiting, before each pull from ``capsule``
    pid: int = 0  #: of the worker, because the engine may run in a helper process
    cancel_grace: float = 0  #: how long the handlers' side waits before it interrupts a cancelled job
    reserved: int = 0  #: slots that another engine's jobs hold at the start; see Listener.reserve
    cuts_off: bool = True  #: a stop ends the worker, so it may cut off any job; otherwise see Listener.allow_cut_off
    prefetch: int = 0  #: further jobs that may wait for each handler, if the agent invites that

    def session_headers(self) -> dict[str, str]:
        """Tell the agent which process the session belongs to."""
        return {"Fairlead-Process": self.process, "Fairlead-Host": quote(os.fsencode(socket.gethostname())), "Fairlead-Pid": str(self.pid)}

    def pull_headers(self, taken: int = 0, extra: int = 0) -> dict[str, str]:
        """Declare the slots that are not ``taken`` outside the session, and ``extra`` ones for jobs that wait for a handler.

        A capsule follows them unless it has a concurrency of its own.
        """
        headers = {"Accept": FRAMES, "Fairlead-Slots": str(min(self.concurrency - taken + extra, MAX_SLOTS))}
        if self.prefetch:
            headers["Fairlead-Handlers"] = str(min(self.concurrency - taken, MAX_SLOTS))
        return headers


class Handlers(Protocol):
    """The side that runs the user's code, as the engine sees it. No method waits for that code."""

    def begin(self, deliveries: list[Delivery], received: float) -> None:
        """Run jobs that arrived at this Unix time."""

    def revoke(self, token: str, reason: str) -> None:
        """Tell a handler to stop."""

    def report(self, delivery: dict[str, Any], reason: str) -> None:
        """Log a revocation, in the context of the job's handler if that still runs."""

    def locate(self, token: str) -> None:
        """Log the line at which an abandoned handler is stuck."""

    def probe(self) -> None:
        """Call the listener's ``alive`` as soon as code can run there."""


class Listener(Protocol):
    """The engine, as the handlers' side sees it."""

    def ended(self, settlement: Settlement) -> None:
        """Settle a job whose handler has ended."""

    def progress(self, token: str, value: str) -> None:
        """Publish a job's progress, which is JSON text."""

    def reserve(self, slots: int) -> None:
        """Leave so many slots to the jobs of other engines, which share the handlers."""

    def allow_cut_off(self, token: str) -> None:
        """Let the stop revoke a job if the agent stops too."""

    def alive(self) -> None:
        """Answer a probe."""


class Held:
    """A job in hand, and its lease. Times are of the monotonic clock."""

    __slots__ = (
        "cut_off", "delivery", "extend_at", "lease", "limit", "may_cut_off", "progress", "revoked", "revoked_at", "running", "token",
        "unstarted_in", "void",
    )  # fmt: skip

    def __init__(self, delivery: dict[str, Any], lease: float, left: float, now: float, *, may_cut_off: bool) -> None:
        self.delivery = delivery
        self.token: str = delivery["token"]
        self.lease = lease
        self.extend_at = now + left / 3
        self.limit = now + moment(delivery["timeout_at"]).timestamp() - time.time() if "timeout_at" in delivery else math.inf
        self.running = True
        self.unstarted_in = ""  # the session that has delivered it, if it waits for a handler or was given back
        self.revoked = ""  # why
        self.revoked_at = math.inf
        self.void = False  # an ack must not count: the handler was told to stop, and the agent may not know that
        self.may_cut_off = may_cut_off
        self.cut_off = False  # it gets no settlement: a later agent would count a failure, but excuses a job that a stop has cut off
        self.progress = ""

    def __repr__(self) -> str:
        return f"job {self.delivery['seq']} of {self.delivery['queue']} (key {self.delivery['key']!r})"
