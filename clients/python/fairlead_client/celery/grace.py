"""A queue's ``unknown_kind_grace``. The worker applies it before Celery sees an unknown task, because Celery would store a failure."""

from __future__ import annotations

import re
import time

from ..adapter.queues import Queues
from ..errors import FairleadError
from ..messages import Message

MIN_DELAY, MAX_DELAY = 1.0, 30.0
"""Bounds of the seconds for which a task is put off. As in the agent, the delay is a tenth of the task's age."""

_UNITS = {"h": 3600.0, "m": 60.0, "s": 1.0, "ms": 0.001}


def delay_in_grace(message: Message, socket: str | None) -> float:
    """Return the seconds for which to put off an unknown task, or 0 if its queue's grace does not cover it."""
    try:
        grace = Queues(None, "queue_names", socket).get(message.queue).definition.get("unknown_kind_grace", "")
    except FairleadError:  # the agent still applies the grace
        return 0
    seconds = sum(float(number) * _UNITS[unit] for number, unit in re.findall(r"([\d.]+)(ms|h|m|s)", grace))
    age = max(time.time() - message.enqueued_at.timestamp(), 0)
    return min(max(age / 10, MIN_DELAY), MAX_DELAY) if age < seconds else 0
