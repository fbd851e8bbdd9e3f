"""Tells the client which delivery a task belongs to, in whatever process, thread or greenlet the pool runs it."""

# mypy: disable-error-code="import"

from __future__ import annotations

import mmap
import os
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any
from weakref import WeakValueDictionary

from celery import signals

from .. import outages
from ..messages import Message, moment
from ..outages import Running, running
from ..watchdog import MIN_ABSENCE
from .tenants import acting_for

TOKEN = "fairlead_delivery"
"""The property of a message that has its delivery's token. Celery passes the properties to the pool, but not on to a retry."""

AGENT = "fairlead_agent"
"""The property that has the worker's socket, and the seconds without an agent after which the worker presumes the job lost."""

FENCE = "fairlead_fence"
"""The property that has the delivery's fence."""

_fence: ContextVar[int] = ContextVar("fairlead_celery_fence", default=0)

# By token. A child process hears of no revocation, so it must not rely on a copy.
_held: WeakValueDictionary[str, Running] = WeakValueDictionary()
os.register_at_fork(after_in_child=_held.clear)

# One byte that the worker shares with its child processes. It is 1 from the signal to stop until a worker starts again.
_stopping = mmap.mmap(-1, 1)


def current_fence() -> int:
    """Return the fencing token of the running task's job. A task that runs eagerly has its caller's.

    It is 0 if the queue has no single active consumer, and outside a worker's task.
    """
    return _fence.get()


def name_delivery(message: Message, properties: dict[str, Any]) -> None:
    """Add a job's delivery to the properties of its task."""
    lease = moment(message._delivery["deadline"]).timestamp() - time.time()
    properties[TOKEN], properties[AGENT] = message.token, [message._running.socket, max(lease, MIN_ABSENCE)]
    properties[FENCE] = message.fence
    _held[message.token] = message._running


@contextmanager
def on_behalf_of(message: Any) -> Iterator[None]:
    """Give a task's tenant and delivery to what the worker itself sends for it."""
    with outages.on_behalf_of(_delivery_in(message.properties)), acting_for(message.headers):
        yield


def _delivery_in(properties: Mapping[str, Any]) -> Running | None:
    """Return None for a task that runs eagerly, which belongs to its caller's delivery, or that comes from another broker."""
    token = properties.get(TOKEN)
    if not token:
        return None
    delivery = _held.get(token) or Running(token, *properties.get(AGENT, ("", 0)))
    delivery.is_stopping = lambda: _stopping[0] == 1
    return delivery


def _on_init(**_: Any) -> None:
    _stopping[0] = 0


def _on_shutting_down(**_: Any) -> None:
    _stopping[0] = 1


def _on_prerun(task: Any, **_: Any) -> None:
    properties = task.request.get("properties") or {}
    if delivery := _delivery_in(properties):
        running.set(delivery)
        _fence.set(properties.get(FENCE, 0))


def _on_postrun(task: Any, **_: Any) -> None:
    if TOKEN in (task.request.get("properties") or {}):
        running.set(None)
        _fence.set(0)


def connect_signals() -> None:
    """Call it before the pool forks. Celery sends a task's retry, callbacks and chain between the first two signals."""
    signals.task_prerun.connect(_on_prerun)
    signals.task_postrun.connect(_on_postrun)
    signals.worker_init.connect(_on_init)
    signals.worker_shutting_down.connect(_on_shutting_down)
