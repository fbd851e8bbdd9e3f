"""Turns a task into a row of the outbox when the agent cannot take it. It imports no Django, because Celery loads it in every app."""

from __future__ import annotations

import json
import logging
import math
import time
from functools import partial
from typing import TYPE_CHECKING, Callable
from uuid import uuid4

from ..connection import configured, shared
from ..errors import FairleadError
from ..outages import running, without_waiting
from ..rows import OutboxRow

if TYPE_CHECKING:
    from .table import Table

log = logging.getLogger("fairlead_client")

ONCE_HEADER = "x-fairlead-once"
"""Has the agent recognise a repeat by this header's value, and not by the job's id."""

REFRESH = 30.0  # seconds for which an agent's status is remembered
WARNING_PAUSE = 60.0  # seconds

_asked: dict[str, tuple[float, bool]] = {}  # by socket: when the agent last said whether it honours tokens, and its answer
_warned: dict[str, float] = {}  # by socket


class Send:
    """One send of a task, through all its tries. They and its row share a token, so that they make one job."""

    def __init__(self, table: Table, socket: str | None) -> None:
        self.headers = {ONCE_HEADER: uuid4().hex}
        self._table = table
        self._socket = socket
        self._may_double = False  # an agent that ignores the token may have stored the task

    def publish_or_write(self, publish: Callable[[], object], row: Callable[[], OutboxRow]) -> None:
        """Publish the task, or else commit its row. Raise the agent's error if neither is possible."""
        honours_tokens = _honours_tokens(self._socket)  # a dead agent cannot be asked afterwards
        try:
            publish()
        except FairleadError as error:
            self._may_double |= error.code == "outcome_unknown" and not honours_tokens
            job = running.get()
            if self._may_double or not is_temporary(error) or job is not None and job.over:  # a revoked task runs again, or must stop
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


def _honours_tokens(socket: str | None) -> bool:
    """Report whether every agent that may relay a row honours tokens, as this agent has last said."""
    path = configured(socket)
    asked_at, honours = _asked.get(path, (-math.inf, False))
    if time.monotonic() >= asked_at + REFRESH:
        try:
            status = json.loads(without_waiting(partial(shared(socket).call, "GET", "/v1/status")))
        except FairleadError:
            return honours
        honours = status.get("publish_tokens") is True
        _asked[path] = time.monotonic(), honours
    return honours
