"""Whose task it is: the tenant that the caller names, else the one that the app's callable picks, else that of the running task."""

from __future__ import annotations

import hashlib
import inspect
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from decimal import Decimal
from numbers import Real
from typing import Any, Callable, NamedTuple

from ..values import text

Picker = Callable[[str, Sequence[Any], Mapping[str, Any]], object]
"""The app's callable. It takes a task's name, args and kwargs, and returns a key, a key and a weight, or None."""

MAX_KEY = 128  # encoded bytes that the agent accepts
KEY_PREFIX = 64  # encoded bytes that a longer name keeps
KEY_DIGITS = 32  # of its hash

_PLAIN = re.compile(b"[A-Za-z0-9_-]+")


class Tenant(NamedTuple):
    """A task's tenant. Deliveries have no weight, so an adapter also keeps it in the payload, and :func:`read` takes it back."""

    key: str = ""  #: its name, of any length; "" is no tenant
    weight: float | None = None


NOBODY = Tenant()

_running: ContextVar[Tenant] = ContextVar("fairlead_tenant", default=NOBODY)


def read(value: object, source: str = "the tenant") -> Tenant:
    """Return the tenant in a key, a key and a weight, or None. Raise TypeError or ValueError, naming the source, for anything else."""
    key, weight = value if isinstance(value, (tuple, list)) and len(value) == 2 else (value, None)
    if key is None or key == "":
        return NOBODY
    try:
        name = text("key", key)
    except TypeError:
        raise TypeError(f"{source} is {value!r}: use a key (a str, a number or a UUID), a key and a weight, or None") from None
    if weight is None:
        return Tenant(name)
    if isinstance(weight, bool) or not isinstance(weight, (Real, Decimal)) or not 0 < float(weight) < math.inf:
        raise ValueError(f"{source} has the weight {weight!r}: use a number above 0")
    return Tenant(name, float(weight))


def agent_key(name: str) -> str:
    """Return the key of a tenant's jobs: its name, or the start of a long name and a hash of all of it. Every adapter must use this rule."""
    if _encoded_size(name) <= MAX_KEY:
        return name
    prefix = name[:KEY_PREFIX]
    while _encoded_size(prefix) > KEY_PREFIX:
        prefix = prefix[:-1]
    return f"{prefix}-{hashlib.sha256(name.encode()).hexdigest()[:KEY_DIGITS]}"


def _encoded_size(name: str) -> int:
    """Measure a key as the agent does, which writes every byte that is not plain as three."""
    data = name.encode()
    return len(data) + 2 * len(_PLAIN.sub(b"", data))


def choose(picker: Picker | None, name: str, args: Sequence[Any], kwargs: Mapping[str, Any], named: object = None) -> Tenant:
    """Return the tenant of a task that is being enqueued. What the picker raises reaches the caller, and nothing is enqueued."""
    tenant = read(named, f"the tenant of {name}")
    if not tenant.key and picker is not None:
        picked = picker(name, args, kwargs)
        if inspect.iscoroutine(picked):
            picked.close()
            raise TypeError("the tenant callable is an async def: make it a plain function")
        tenant = read(picked, f"what the tenant callable returned for {name}")
    return tenant if tenant.key else _running.get()


@contextmanager
def running(tenant: Tenant) -> Iterator[None]:
    """Have the tasks that this thread, greenlet or coroutine enqueues meanwhile inherit a tenant."""
    token = _running.set(tenant)
    try:
        yield
    finally:
        _running.reset(token)
