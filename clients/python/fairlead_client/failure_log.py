"""The one line that each failed attempt leaves in the log."""

from __future__ import annotations

import logging
import os
import threading
import time
from dataclasses import dataclass

from .messages import Message

log = logging.getLogger("fairlead_client")

SUMMARY_PERIOD = 60.0  # seconds between the lines about one kind's repeated failures


def report(message: Message, reason: str, level: int = logging.ERROR, problem: BaseException | None = None, cause: str = "") -> None:
    """Log a failed attempt with the first line of its reason, and the traceback of ``problem``. ``cause`` is that of its settlement."""
    headline = reason.partition("\n")[0]
    if not is_repetitive(message, cause) or summary.admits((message.queue, message.kind, cause), headline, level):
        log.log(level, "%r failed: %s", message, headline, exc_info=problem, extra=_fields(message))


def report_revocation(message: Message, reason: str) -> None:
    """Log that the worker has lost a job. Its handler's own error is not logged afterwards."""
    level = logging.ERROR if reason == "timeout" else logging.WARNING
    log.log(level, "%r was revoked: %s", message, reason, extra=None if reason == "cancelled" else _fields(message))


def is_repetitive(message: Message, cause: str) -> bool:
    """Report whether a queue's grace may bring this failure back every few seconds.

    A worker is not told of the grace. But a job keeps its attempt during the grace, and each time that it is put off counts as a snooze.
    A job with a single attempt keeps the line of its first run, because it may have no other.
    """
    if message.attempt != 1:
        return False
    if cause == "unknown_kind":
        return bool(message.kind) and (message.snoozes > 0 or message.max_attempts != 1)
    return cause == "invalid_payload" and message.snoozes > 0


def _fields(message: Message) -> dict[str, object]:
    """Return the attributes of a record, for structured logs and error trackers."""
    return {"fairlead_job": {name: getattr(message, name) for name in ("queue", "kind", "key", "seq", "id", "attempt")}}


@dataclass
class _Repeats:
    """The failures of one kind since its last line."""

    due: float  #: when the next line may follow, on the monotonic clock
    headline: str
    level: int
    count: int = 0


class Summary:
    """Counts repeated failures by queue, kind and cause, and logs each count once a period. Any thread may use it."""

    def __init__(self) -> None:
        self.muted = False  #: another process reports these failures
        self.reset()

    def reset(self) -> None:
        """Forget everything. A forked process has no timer, and its lock may be held."""
        self._lock = threading.Lock()  # guards what follows
        self._repeats: dict[tuple[str, str, str], _Repeats] = {}
        self._timer: threading.Timer | None = None

    def admits(self, key: tuple[str, str, str], headline: str, level: int) -> bool:
        """Report whether a failure gets a line of its own. If not, it is counted."""
        if self.muted:
            return False
        with self._lock:
            if repeats := self._repeats.get(key):
                repeats.count += 1
                repeats.headline = headline
                return False
            self._repeats[key] = _Repeats(time.monotonic() + SUMMARY_PERIOD, headline, level)
            self._arm()
            return True

    def flush(self) -> None:
        """Log all counts now, because a worker has ended."""
        with self._lock:
            ended, self._repeats = self._repeats, {}
        _log_counts(ended)

    def _arm(self) -> None:
        if self._timer is None and self._repeats:
            self._timer = threading.Timer(min(repeats.due for repeats in self._repeats.values()) - time.monotonic(), self._log_due)
            self._timer.daemon = True
            self._timer.start()

    def _log_due(self) -> None:
        now = time.monotonic()
        with self._lock:
            ended = {key: self._repeats.pop(key) for key, repeats in list(self._repeats.items()) if repeats.due <= now}
            self._repeats.update({key: _Repeats(now + SUMMARY_PERIOD, last.headline, last.level) for key, last in ended.items() if last.count})
            self._timer = None
            self._arm()
        _log_counts(ended)


def _log_counts(ended: dict[tuple[str, str, str], _Repeats]) -> None:
    for (queue, kind, _), repeats in ended.items():
        if repeats.count:
            log.log(repeats.level, "jobs of %s with the kind %r failed again, %d in all since the last line: %s", queue, kind, repeats.count, repeats.headline)


summary = Summary()
os.register_at_fork(after_in_child=summary.reset)
