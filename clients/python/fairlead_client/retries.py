"""The retries of one kind of job."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from datetime import timedelta
from functools import cache

from .errors import Duration, Reject, RetryAfter
from .messages import Message

log = logging.getLogger("fairlead_client")


class Retry:
    """How a job definition retries its failed jobs, in place of the queue's ``retry``.

    A job is rejected when it fails the attempt ``max_attempts``, or a later one. The queue's own limit still applies, and 0 adds none.
    ``backoff`` has the delays after the first attempt, the second, and so on. The last one repeats. Without any, the queue's apply.
    """

    def __init__(self, *, max_attempts: int = 0, backoff: Duration | Sequence[Duration] = ()) -> None:
        if type(max_attempts) is not int or max_attempts < 0:
            raise ValueError(f"max_attempts is {max_attempts!r}: use a whole number, 0 or more")
        self.max_attempts = max_attempts
        try:
            self.backoff = [RetryAfter(delay).delay for delay in ([backoff] if isinstance(backoff, (int, float, str, timedelta)) else backoff)]
        except (TypeError, ValueError) as problem:
            raise ValueError(f"backoff is {backoff!r}: {problem}") from None

    def _apply(self, message: Message) -> None:
        """Give a message this limit of attempts, and say what a failure counts as."""
        allowed = message._delivery.get("max_attempts", 0)
        message._on_failure = self._verdict(message, allowed)
        if 0 < allowed < self.max_attempts:
            _warn_once(message.queue, message.kind, self.max_attempts, allowed)
        elif self.max_attempts:
            message.max_attempts = max(self.max_attempts, message.attempt)  # a timeout or a crash can have used the last one

    def _verdict(self, message: Message, allowed: int) -> Reject | RetryAfter | None:
        """Return what a failure of this attempt counts as, or None if the queue decides. ``allowed`` is the queue's limit."""
        if 0 < allowed <= message.attempt:
            return None
        if 0 < self.max_attempts <= message.attempt:
            return Reject()
        return RetryAfter(self.backoff[min(message.attempt, len(self.backoff)) - 1]) if self.backoff else None


@cache
def _warn_once(queue: str, kind: str, wanted: int, allowed: int) -> None:
    log.warning(
        "the definition of %r asks for %d attempts, but queue %s allows %d: raise its retry.max_attempts in the agent's configuration",
        kind, wanted, queue, allowed,
    )  # fmt: skip
