"""Whose task it is: the tenant that the caller names, else the one that the app's callable picks, else that of the running task."""

from __future__ import annotations

import hashlib
import inspect
import logging
import math
import os
import re
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from decimal import Decimal
from functools import cache
from numbers import Real
from typing import Any, Callable, NamedTuple

from ..values import text

log = logging.getLogger("fairlead_client")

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


class _Block:
    """A running task, or a ``with`` block that acts for a tenant."""

    def __init__(self, tenant: Tenant) -> None:
        self.tenant = tenant
        self.thread = threading.current_thread()
        self.alone = True  # it has not ended, and no block of another tenant has run beside it


_POOLS = ("concurrent.futures.thread", "multiprocessing.pool")  # the modules whose threads serve any caller

_running: ContextVar[_Block | None] = ContextVar("fairlead_tenant", default=None)
_probe: ContextVar[object] = ContextVar("fairlead_probe")
_blocks: set[_Block] = set()  # those that have not ended
os.register_at_fork(after_in_child=_blocks.clear)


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
    if tenant.key or (block := _running.get()) is None:
        return tenant
    if block.tenant.key and is_left_over():
        _warn_of_left_over_context()
        return NOBODY
    return block.tenant


def is_left_over() -> bool:
    """Report whether this thread has a task's context only because the task has started it, and may now be working for someone else.

    That needs ``thread_inherit_context``, which is on in a Python without the GIL. A thread that was given its context on purpose looks the
    same. So any thread outside the standard library's pools keeps the context for as long as no other tenant can be using it.
    """
    block, thread = _running.get(), threading.current_thread()
    if not getattr(sys.flags, "thread_inherit_context", False) or block is None or block.thread is thread:
        return False
    # Python has no public way to get the current context, or the one that a thread has started with.
    token = _probe.set(mark := object())
    is_first_context = (getattr(thread, "_context", None) or {}).get(_probe) is mark
    _probe.reset(token)
    return is_first_context and (not block.alone or getattr(getattr(thread, "_target", None), "__module__", "") in _POOLS)


@cache
def _warn_of_left_over_context() -> None:
    log.warning(
        "a task has no tenant, because the thread that enqueues it may serve several tenants: "
        "to pass the tenant on, run the thread's function with contextvars.copy_context().run"
    )


@contextmanager
def running(tenant: Tenant) -> Iterator[None]:
    """Have the tasks that this thread, greenlet or coroutine enqueues meanwhile inherit a tenant."""
    token = _running.set(block := _Block(tenant))
    _blocks.add(block)
    for other in _blocks.copy():
        if other.tenant.key != tenant.key:
            other.alone = block.alone = False
    try:
        yield
    finally:
        block.alone = False
        _blocks.discard(block)
        _running.reset(token)
