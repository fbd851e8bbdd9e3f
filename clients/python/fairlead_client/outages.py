"""Inside a handler, a call waits through an outage of the agent. Otherwise its job would fail, and repeat all that it has done."""

from __future__ import annotations

import math
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar, copy_context
from typing import Callable, TypeVar

from .discovery import discover
from .errors import FairleadError

T = TypeVar("T")

FIRST_RETRY, LONGEST_RETRY = 0.05, 1.0  # seconds between the attempts of a call

MAX_UNANSWERED = 3
"""How often a call is repeated after the agent has failed to answer it. The call itself may be the reason, as when it is too large."""

PROBE_TIMEOUT = 1.0  # seconds

STOPPING_PATIENCE = 10.0
"""Seconds that a call waits while its worker is stopping. The agent may have stopped for good, and a supervisor is waiting."""


class Running:
    """A delivery, as the calls of its handler see it. It has no payload, because copies of the handler's context can outlive the job."""

    def __init__(self, token: str, socket: str = "", patience: float = math.inf) -> None:
        self.token = token
        self.socket = socket  #: the path of its worker's agent; "" is looked up
        self.patience = patience  #: seconds that a call waits, in a process that is not told of a revocation
        self.over = False  #: the job is revoked, or its handler has ended
        self.is_stopping: Callable[[], bool] = lambda: False  #: reports whether its worker is stopping

    def start(self, socket: str, is_stopping: Callable[[], bool]) -> None:
        """Let the calls of a job that an agent has delivered wait for that agent."""
        self.socket, self.is_stopping, self.patience = socket, is_stopping, math.inf


running: ContextVar[Running | None] = ContextVar("fairlead_delivery", default=None)
_wanted: ContextVar[Callable[[], bool]] = ContextVar("fairlead_wanted", default=lambda: True)


class Outage:
    """Decides whether one call on the socket ``path`` is made again. A ``repeatable`` call does no harm if it takes effect twice."""

    def __init__(self, path: str, *, repeatable: bool) -> None:
        self._job = running.get()
        self._path = path
        self._repeatable = repeatable
        self._began = time.monotonic()
        self._unanswered = 0
        self._own_agent_answered = False

    def outlasts(self, error: FairleadError) -> bool:
        """Report whether the call should be made again after this error."""
        if self._job is None or self._job.over:
            return False
        waited = time.monotonic() - self._began
        if waited >= self._job.patience or (waited > STOPPING_PATIENCE and self._job.is_stopping()):
            self._job.over = True
            return False
        if error.code == "outcome_unknown":
            self._unanswered += 1
            return (self._repeatable or error._unread) and self._unanswered <= MAX_UNANSWERED
        if error.reason:  # the store is full, and gets its room from jobs that end
            return False
        return _is_absent(error) and not self._is_elsewhere(self._job.socket)

    def _is_elsewhere(self, own: str) -> bool:
        """Report whether the worker's own agent was there before and after a call to another socket, which may never get an agent."""
        before, self._own_agent_answered = self._own_agent_answered, self._path != own and _accepts(own or discover())
        return before and self._own_agent_answered


def repeat(call: Callable[[], T], outlasts: Callable[[FairleadError], bool]) -> T:
    """Make a call, and make it again for as long as ``outlasts`` accepts its errors and its caller waits for it."""
    delay, unknown = FIRST_RETRY, None
    while True:
        try:
            return call()
        except FairleadError as error:
            if not (outlasts(error) and pause(delay)):
                if unknown and _is_absent(error):  # that error promises that nothing was done
                    raise unknown from None
                raise
            if error.code == "outcome_unknown" and not error._unread:
                unknown = error
        delay = min(2 * delay, LONGEST_RETRY)


def pause(seconds: float) -> bool:
    """Sleep between two attempts of a call, and report whether its caller still wants the next one."""
    wanted = _wanted.get()
    if wanted():
        time.sleep(seconds)
    return wanted()


def patiently(call: Callable[[], T], path: str, *, repeatable: bool) -> T:
    """Make a call on the socket ``path``. Inside a handler, repeat it as :class:`Outage` decides."""
    return call() if running.get() is None else repeat(call, Outage(path, repeatable=repeatable).outlasts)


@contextmanager
def on_behalf_of(job: Running | None) -> Iterator[None]:
    """Make the calls in a ``with`` block as those of a job's handler. With None, they fail at once, as outside a handler."""
    before = running.set(job)
    try:
        yield
    finally:
        running.reset(before)


@contextmanager
def only_while(wanted: Callable[[], bool]) -> Iterator[None]:
    """Repeat the calls in a ``with`` block only until their caller's own deadline or cancellation.

    The limit holds only in this thread, and until the block ends. A copy of the context can take it further: asgiref gives a cancelled
    coroutine the context of the thread that it has awaited, even in the middle of the block.
    """
    thread: int | None = threading.get_ident()
    before = _wanted.set(lambda: threading.get_ident() != thread or wanted())
    try:
        yield
    finally:
        thread = None
        _wanted.reset(before)


def without_waiting(call: Callable[[], T]) -> T:
    """Make a call as if outside a handler. It gets a context of its own, so that asgiref cannot pass that state on to a coroutine."""
    context = copy_context()
    context.run(running.set, None)
    return context.run(call)


def _is_absent(error: FairleadError) -> bool:
    return error.code == "no_agent" or error.status == 503


def _accepts(path: str) -> bool:
    with socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(PROBE_TIMEOUT)
        return probe.connect_ex(path) == 0
