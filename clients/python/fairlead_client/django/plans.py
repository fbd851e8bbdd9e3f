"""A task's plan: the one that the app's callable picks, else that of the running task, if both have the same tenant."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum
from typing import Any

from ..adapter.tenants import Picker, Tenant, is_left_over

_running: ContextVar[tuple[str, str]] = ContextVar("fairlead_plan", default=("", ""))  # the running task's key and plan


def choose(picker: Picker | None, tenant: Tenant, name: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> str:
    """Return the plan of a task that is being enqueued, or "". What the picker raises reaches the caller, and nothing is enqueued."""
    picked = picker(name, args, kwargs) if picker else None
    plan = picked.value if isinstance(picked, Enum) else picked
    if plan is not None and not isinstance(plan, str):
        raise TypeError(f"what the plan callable returned for {name} is {picked!r}: use the name of a plan, or None")
    return plan or inherited(tenant)


def inherited(tenant: Tenant) -> str:
    """Return the plan of the running task if it is this tenant's, or ""."""
    key, plan = _running.get()
    return plan if key == tenant.key and not is_left_over() else ""


@contextmanager
def running(tenant: Tenant, plan: str) -> Iterator[None]:
    """Have the tasks that are enqueued meanwhile for this tenant inherit its plan."""
    token = _running.set((tenant.key, plan))
    try:
        yield
    finally:
        _running.reset(token)
