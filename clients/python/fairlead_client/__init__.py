"""Fairlead's client: publish messages, and work on them.

>>> from fairlead_client import publish, work
>>> publish("orders", b"hello", key="acme")
>>> @work("orders", concurrency=10)
... def handle(message):
...     print(message.data)

The agent's socket is that of ``FAIRLEAD_SOCKET``, else the default one, else that of ``fairlead run --dev``.
"""

from .aio import (
    broadcast_async,
    cancel_async,
    emit_async,
    job_async,
    publish_async,
    publish_batch_async,
    purge_async,
    schedule_async,
    set_plan_async,
    signal_async,
    unschedule_async,
    wait_async,
)
from .batch import BatchResult, publish_batch
from .definitions import JobDefinition, define_job
from .errors import FairleadError, Paused, Reject, RetryAfter, Snooze
from .events import Emitted, emit
from .lookup import Attempt, AwaitedSignal, Job, Step, cancel, job, jobs, purge, wait
from .messages import AsyncMessage, Message
from .plans import set_plan
from .publishing import Published, publish
from .retries import Retry
from .rows import OutboxRow, outbox_row
from .scheduling import Schedule, schedule, schedules, unschedule
from .signalling import Signalled
from .signalling import signal as signal  # not in __all__, because "import *" would hide the standard module
from .topics import Broadcast, Subscription, broadcast, subscribe
from .values import ANY_TENANT
from .worker import Worker, run, run_async, work

__version__ = "1.5.0"
__all__ = [
    "AsyncMessage", "Attempt", "BatchResult", "FairleadError", "Job", "Message", "Published", "Reject", "RetryAfter", "Snooze", "Worker",
    "cancel", "cancel_async", "job", "job_async", "jobs", "publish", "publish_async", "publish_batch", "publish_batch_async",
    "run", "run_async", "wait", "wait_async", "work",
    "Broadcast", "Subscription", "broadcast", "broadcast_async", "purge", "purge_async", "subscribe",
    "Schedule", "schedule", "schedule_async", "schedules", "unschedule", "unschedule_async",
    "JobDefinition", "Retry", "define_job",
    "Emitted", "emit", "emit_async",
    "Paused", "Step", "set_plan", "set_plan_async",
    "AwaitedSignal", "Signalled", "signal_async",
    "OutboxRow", "outbox_row",
    "ANY_TENANT",
]  # fmt: skip
