"""Tells the client which delivery a task belongs to, in whatever process, thread or greenlet the pool runs it."""

# mypy: disable-error-code="import"

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from celery import signals

from ..delivery import running_token
from .tenants import acting_for

TOKEN = "fairlead_delivery"
"""The property of a message that has its delivery's token. Celery passes the properties to the pool, but not on to a retry."""


@contextmanager
def on_behalf_of(message: Any) -> Iterator[None]:
    """Give a task's tenant and delivery to what the worker itself sends for it."""
    before = running_token.set(message.properties.get(TOKEN, ""))
    try:
        with acting_for(message.headers):
            yield
    finally:
        running_token.reset(before)


def _token_of(task: Any) -> str:
    """Return "" for a task that runs eagerly, which belongs to its caller's delivery, or that comes from another broker."""
    return str((task.request.get("properties") or {}).get(TOKEN, ""))


def _on_prerun(task: Any, **_: Any) -> None:
    if token := _token_of(task):
        running_token.set(token)


def _on_postrun(task: Any, **_: Any) -> None:
    if _token_of(task):
        running_token.set("")


# Celery sends a task's retry, callbacks and chain between these signals. They are connected on import, before the pool forks.
signals.task_prerun.connect(_on_prerun)
signals.task_postrun.connect(_on_postrun)
