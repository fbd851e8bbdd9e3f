"""What can go wrong with a call, and what a handler can raise to say what becomes of its message."""

from __future__ import annotations

import math
import re
from datetime import timedelta
from typing import Any, Literal, Union

Duration = Union[float, timedelta, str]
"""Seconds, a timedelta, or text such as ``"1h30m"``."""

MAX_DELAY = 3654 * 86400  # seconds: the agent's limit of ten years, with their leap days

_UNITS = {
    name: size
    for names, size in [
        ("ms millisecond milliseconds", 0.001), ("s sec secs second seconds", 1), ("m min mins minute minutes", 60),
        ("h hr hrs hour hours", 3600), ("d day days", 86400), ("w week weeks", 604800),
    ]
    for name in names.split()
}  # fmt: skip
_TERM = re.compile(r"(\d+(?:\.\d+)?)\s*([a-z]+)")


def seconds(duration: Duration) -> float:
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    try:
        return float(duration)
    except ValueError:
        terms = _TERM.findall(str(duration))
        if not terms or _TERM.sub("", str(duration)).strip() or any(unit not in _UNITS for _, unit in terms):
            raise ValueError(f"{duration!r} is not a duration: use seconds, a timedelta or text such as '1h30m'") from None
        return sum(float(number) * _UNITS[unit] for number, unit in terms)


def time_left(delay: Duration) -> float:
    """Return a delay in seconds. A negative delay, as from a date that has passed, is 0."""
    length = seconds(delay)
    return 0.0 if -math.inf < length <= 0 else length


def spelled(duration: Duration) -> str:
    """Return the duration as the agent reads it."""
    return f"{seconds(duration):.6f}s"


class _Portable(Exception):
    """An exception that survives pickling, as on its way out of a process pool, although its constructor does not take its ``args``."""

    def __reduce__(self) -> tuple[Any, ...]:
        return _revive, (type(self), self.args), vars(self)


def _revive(kind: type[Exception], args: tuple[Any, ...]) -> Exception:
    return Exception.__new__(kind, *args)


class FairleadError(_Portable):
    """The agent refused a call, or could not be asked.

    ``code`` is for programs: one of the agent's (``queue_full``, ``unknown_queue``, …), or

    * ``no_agent``: nobody answers on the socket. Nothing was done.
    * ``outcome_unknown``: the answer is missing. A message may have been stored; publish it again with an ``id``.

    ``reason`` says more about some codes: which limit a full queue has reached.
    """

    _unread = False  # the agent has closed the connection before it had read the whole request

    def __init__(self, code: str, message: str, *, status: int = 0, reason: str = "") -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.status = status
        self.reason = reason


class Reject(Exception):
    """Raise it in a handler to give up on the message: it goes to the dead letters now, with this reason."""

    _is_verdict = True  # for workers of another copy of this package


class RetryAfter(_Portable):
    """Raise it in a handler to have the message again after this long, instead of after the queue's backoff.

    It uses an attempt, so the job is a dead letter after ``max_attempts``. To wait out a rate limit, raise :class:`Snooze`.
    """

    _is_verdict = True

    def __init__(self, delay: Duration, reason: str = "") -> None:
        self.delay = time_left(delay)
        super().__init__(reason or f"again after {self.delay:g} s")
        if not 0 <= self.delay <= MAX_DELAY:
            raise ValueError(f"delay {delay!r}: use 0 seconds to ten years")


SCOPES = ("job", "key", "queue")  # the narrowest first


class Snooze(_Portable):
    """Raise it in a handler to have the job again after this long, without using an attempt.

    With ``scope="key"``, no job of its tenant starts in this queue until then: the answer to a provider's 429.
    With ``scope="queue"``, all tenants wait: for a quota that they share.
    """

    _is_verdict = True

    def __init__(self, delay: Duration, reason: str = "", *, scope: Literal["job", "key", "queue"] = "job") -> None:
        retry = RetryAfter(delay, reason)
        if scope not in SCOPES:
            raise ValueError(f"scope {scope!r}: use 'job', 'key' or 'queue'")
        super().__init__(*retry.args)
        self.delay = retry.delay
        self.scope = scope


class Paused(BaseException):
    """Raised by ``message.step``, ``sleep`` and ``wait_for`` to end this run of the job, which resumes after ``delay`` seconds.

    It is no failure, so ``except Exception`` does not catch it. A handler that catches it anyway is snoozed all the same.
    """

    def __init__(self, delay: float, reason: str) -> None:
        super().__init__(delay, reason)
        self.delay = delay
        self.reason = reason

    def __str__(self) -> str:
        return self.reason
