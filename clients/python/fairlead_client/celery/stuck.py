"""Keeps a warm shutdown from waiting for ever for tasks whose jobs are no longer the worker's own."""

# mypy: disable-error-code="import"

from __future__ import annotations

import logging
import os
import sys
import threading
import time
from collections.abc import Iterable
from contextlib import suppress
from typing import Callable

from .attempt import Attempt

log = logging.getLogger("fairlead_client")

GRACE = 5.0
"""Seconds that a stopping worker waits for such a task."""

TICK = 0.25


class StuckTasks:
    """Gives up each such task after the grace.

    A pool that forks has the task's process killed. Any other pool cannot stop a task, so the whole process exits once only such tasks
    are left. ``flush`` must then wait until the agent has the last results.
    """

    def __init__(self, attempts: Callable[[], Iterable[Attempt]], flush: Callable[[], object]) -> None:
        self._attempts = attempts
        self._flush = flush
        self._started = False
        self._begun = threading.Event()
        self._ended = False

    def start(self, *, forks: bool) -> None:
        """Wait for the shutdown in a thread, which gevent would not let a signal handler start. Call it where the worker runs."""
        embedded = threading.current_thread() is not threading.main_thread()  # as in a test, whose process must go on
        if not self._started and (forks or not embedded):
            self._started = True
            threading.Thread(target=self._watch, args=[forks], name="fairlead-shutdown", daemon=True).start()

    def begin(self) -> None:
        """Note that the shutdown has begun."""
        if not self._begun.is_set():
            self._begun.set()

    def end(self) -> None:
        """Note that the pool has stopped."""
        self._ended = True
        self.begin()

    def _watch(self, forks: bool) -> None:
        since: dict[Attempt, float] = {}
        abandoned: set[Attempt] = set()
        self._begun.wait()
        while not self._ended:
            now = time.monotonic()
            left = [attempt for attempt in self._attempts() if attempt.submitted or attempt.opaque]
            for attempt in left:
                attempt.expect_shutdown()
                if attempt not in abandoned and attempt.is_dispensable() and now >= since.setdefault(attempt, now) + GRACE:
                    abandoned.add(attempt)
                    attempt.report_stuck()
                    if forks:
                        attempt.kill()
            if left and not forks and abandoned.issuperset(left):
                self._exit(left)
            time.sleep(TICK)

    def _exit(self, stuck: list[Attempt]) -> None:
        try:
            for attempt in stuck:
                attempt.abandon()
            self._flush()
            log.warning("the worker exits, because only abandoned tasks are left")
            for stream in (sys.__stdout__, sys.__stderr__):
                with suppress(OSError, ValueError):
                    if stream is not None:
                        stream.flush()
        finally:
            os._exit(0)
