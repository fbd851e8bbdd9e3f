"""The warning that a handler has taken another path than in an earlier run."""

from __future__ import annotations

import logging
import math
import os
import threading
import time

from .messages import Message

log = logging.getLogger("fairlead_client")

PERIOD = 60.0  # seconds
MAX_WARNINGS = 10  # in a period, each for another queue, kind or step


class SkippedSteps:
    """Logs the warnings of one process. Any thread may call it."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._lock = threading.Lock()  # guards what follows
        self._until = -math.inf
        self._warned: set[tuple[str, str, str]] = set()

    def warn(self, message: Message, step: str) -> None:
        subject = (message.queue, message.kind, step)
        with self._lock:
            if (now := time.monotonic()) > self._until:
                self._until, self._warned = now + PERIOD, set()
            if subject in self._warned or len(self._warned) >= MAX_WARNINGS:
                return
            self._warned.add(subject)
        log.warning(
            "job %d of %s (kind %r, key %r, id %r) succeeded without calling the step %r, which an earlier run stored. "
            "If that step is the fallback for another step's error, both have run: catch the error inside its step",
            message.seq, message.queue, message.kind, message.key, message.id, step,
        )  # fmt: skip


skipped_steps = SkippedSteps()
os.register_at_fork(after_in_child=skipped_steps.reset)
