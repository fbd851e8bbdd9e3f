"""A task's lock, which travels in its headers."""

# mypy: disable-error-code="import"

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from celery._state import _task_stack

from ..adapter.locks import Lock, read

LOCK = "lock"
LIMIT = "lock_limit"


def assign_lock(headers: dict[str, Any], task: Mapping[str, Any]) -> Lock:
    """Return the lock that a task's headers name. A retry that names none keeps the lock of its running attempt; other tasks inherit none.

    ``task`` has the fields of Celery's protocol.
    """
    if task.get("retries") and headers.get(LOCK) is None and (request := running_request(task["id"])) is not None:
        for name in (LOCK, LIMIT):
            value = request.get(name) or (request.headers or {}).get(name)  # protocol 1 has them only in request.headers
            if value is not None and headers.get(name) is None:
                headers[name] = value
    lock = read(headers.get(LOCK), headers.get(LIMIT), f"the task {task['task']}")
    if lock.name:
        headers[LOCK] = lock.name  # as text, so that a retry gets the same name from any serializer
    return lock


def running_request(task_id: str) -> Any:
    """Return the request of the running task with this id, or None."""
    requests = (request for task in reversed(_task_stack.stack) for request in reversed(task.request_stack.stack))
    return next((request for request in requests if request.id == task_id and not request.called_directly), None)
