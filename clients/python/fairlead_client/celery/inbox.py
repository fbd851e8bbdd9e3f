"""Hands work from the client's threads to the thread that drains a kombu connection."""

from __future__ import annotations

import socket
import time
from collections import deque
from contextlib import suppress
from typing import Callable

Errand = Callable[[], object]
"""It returns something true if it has delivered a message, or PROGRESS."""

PROGRESS = object()
"""A part of a message has arrived, so a wait for a delivery starts again."""


class Inbox:
    """A queue of errands with a socket that wakes an event loop. Any thread, or a signal handler, may post; one thread runs them."""

    def __init__(self) -> None:
        self._errands: deque[Errand] = deque()
        self._reader, self._writer = socket.socketpair()
        self._writer.setblocking(False)

    def fileno(self) -> int:
        return self._reader.fileno()

    def post(self, errand: Errand) -> None:
        self._errands.append(errand)
        with suppress(OSError):  # it is closed, or full of earlier wake-ups
            self._writer.send(b".")

    def run_pending(self) -> None:
        """Run the errands that are there, for an event loop that has found the socket readable."""
        self._wait(0)
        for _ in range(len(self._errands)):
            if self._errands:  # an errand may have drained the connection itself
                self._errands.popleft()()

    def run_until_delivery(self, timeout: float | None) -> None:
        """Run errands until one delivers a message, or raise socket.timeout."""
        end = None if timeout is None else time.monotonic() + timeout
        while True:
            while self._errands:
                outcome = self._errands.popleft()()
                if outcome is PROGRESS:
                    end = None if timeout is None else time.monotonic() + timeout
                elif outcome:
                    return
            if not self._wait(None if end is None else max(end - time.monotonic(), 0)):
                raise socket.timeout()

    def close(self) -> None:
        self._reader.close()
        self._writer.close()

    def _wait(self, timeout: float | None) -> bool:
        self._reader.settimeout(timeout)
        try:
            return bool(self._reader.recv(1 << 16))
        except (BlockingIOError, socket.timeout):
            return False
