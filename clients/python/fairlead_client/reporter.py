"""Tells the agent that a worker is stopping or blocked, so that its jobs do not pay for that."""

from __future__ import annotations

import threading
from contextlib import suppress

from .connection import Connection
from .errors import FairleadError


class Reporter:
    """Sends reports from the thread that calls :meth:`run`. Its other methods never wait."""

    def __init__(self, path: str) -> None:
        self._connection = Connection(path)
        self._changed = threading.Condition()
        self._due: dict[tuple[str, str], None] = {}  # in order, each once
        self._closed = False

    def send(self, session: str, what: str) -> None:
        """Report "stop" or "blocked" of a session; "" is none."""
        if session:
            with self._changed:
                self._due[session, what] = None
                self._changed.notify()

    def close(self) -> None:
        with self._changed:
            self._closed = True
            self._changed.notify()

    def run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._closed or self._due)
                if self._closed:
                    return self._connection.close()
                due, self._due = self._due, {}
            for session, what in due:
                with suppress(FairleadError):  # an absent agent has no session
                    self._connection.call("POST", f"/v1/session/{session}/{what}")
