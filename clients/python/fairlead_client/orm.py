"""Replaces Django's broken database connections before a job.

Django looks after its connections only around a request. In a worker, one restart of the database would fail every later job.
Nothing here imports Django: it acts only in a process that has.
"""

from __future__ import annotations

import logging
import sys
from collections.abc import Awaitable
from concurrent.futures import Future
from typing import Any, Callable

log = logging.getLogger("fairlead_client")


def guarded(handler: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """Return a plain handler that first checks the connections of its thread."""

    def wrapped(message: Any) -> Any:
        if _in_use():
            _drop_broken()
        return handler(message)

    return wrapped


def guarded_async(handler: Callable[[Any], Awaitable[Any]]) -> Callable[[Any], Awaitable[Any]]:
    """The same for an ``async def``, whose queries run in one thread that all tasks share.

    The check queues there ahead of the job's queries. The job does not wait for it, because it may have none.
    """
    check: Future[None] | None = None

    def wrapped(message: Any) -> Awaitable[Any]:
        nonlocal check
        if _in_use() and (check is None or check.running() or check.done()):
            executor = getattr(getattr(sys.modules.get("asgiref.sync"), "SyncToAsync", None), "single_thread_executor", None)
            check = executor and executor.submit(_drop_broken)
        return handler(message)

    return wrapped


def _in_use() -> bool:
    """Report whether the ORM has loaded a database backend, without which there is no connection."""
    return "django.db.backends.base.base" in sys.modules


def _drop_broken() -> None:
    """Close this thread's connections that do not answer, so that Django opens new ones. A working one is left as it is."""
    try:
        connections = sys.modules["django.db"].connections
        # Since 4.1, Django can leave out the databases that this thread has never used, whose drivers may be missing.
        for connection in connections.all(initialized_only=True) if sys.modules["django"].VERSION >= (4, 1) else connections.all():
            if connection.connection is not None and not connection.in_atomic_block and not connection.is_usable():
                connection.close()
    except Exception:  # the job may not need a database at all
        log.debug("checking Django's connections failed", exc_info=True)
