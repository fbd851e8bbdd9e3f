"""Turns a task into a row of the outbox when the agent cannot take it. It imports no Django, because Celery loads it in every app."""

from __future__ import annotations

import logging
import math
import time
from typing import TYPE_CHECKING, Callable
from uuid import uuid4

from ..connection import configured
from ..errors import FairleadError
from ..outages import running
from ..rows import OutboxRow

if TYPE_CHECKING:
    from .table import Table

log = logging.getLogger("fairlead_client")

ONCE_HEADER = "x-fairlead-once"
"""Has the agent recognise a repeat by this header's value, and not by the job's id."""

WARNING_PAUSE = 60.0  # seconds

_warned: dict[str, float] = {}  # by socket


class Send:
    """One send of a task, through all its tries. They and its row share a token, so that they make one job."""

    def __init__(self, table: Table, socket: str | None) -> None:
        self.headers = {ONCE_HEADER: uuid4().hex}
        self._table = table
        self._socket = socket

    def publish_or_write(self, publish: Callable[[], object], row: Callable[[], OutboxRow]) -> None:
        """Publish the task, or else commit its row. Raise the agent's error if neither is possible."""
        try:
            publish()
        except FairleadError as error:
            job = running.get()
            if not is_temporary(error) or job is not None and job.over:  # a revoked task runs again, or must stop
                raise
            try:
                written = self._table.commit(row())
            except Exception as problem:  # the database is away too
                raise error from problem
            if not written:
                raise
            self._warn(error)

    def _warn(self, error: FairleadError) -> None:
        path, now = configured(self._socket), time.monotonic()
        if now >= _warned.get(path, -math.inf) + WARNING_PAUSE:
            _warned[path] = now
            log.warning("tasks go to the outbox until the agent takes them again: %s", error)


def is_temporary(error: FairleadError) -> bool:
    """Report whether a call may succeed once the agent has started, or has reached NATS."""
    return error.code in ("no_agent", "outcome_unknown") or error.status == 503
