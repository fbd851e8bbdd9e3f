"""Finding, awaiting and cancelling jobs."""

from __future__ import annotations

import json
import logging
import math
import time
from collections.abc import Iterator
from dataclasses import dataclass, field, fields
from datetime import datetime
from typing import Any
from urllib.parse import urlencode

from .answers import parse
from .connection import queue_path, shared
from .errors import Duration, FairleadError, seconds, spelled
from .messages import moment
from .values import Name, text

log = logging.getLogger("fairlead_client")

ENDED = frozenset({"done", "dead", "cancelled", "expired", "evicted", "purged", "replaced"})
LONGEST_REQUEST = 45.0  # seconds: less than a connection's patience
SHORTEST_ROUND = 0.5  # seconds between requests that come back early


@dataclass(frozen=True)
class Attempt:
    """One run of a job."""

    attempt: int = 0
    started_at: datetime | None = None
    ended_at: datetime | None = None
    agent: str = ""
    error: str = ""


@dataclass(frozen=True)
class Job:
    """A job's state and history, without its payload."""

    queue: str
    state: str  #: delayed, waiting, running, retrying, or one that ends the job
    seq: int = 0  #: 0 while it is delayed
    delayed: str = ""
    id: str = ""
    key: str = ""
    priority: int = 0
    attempt: int = 0  #: how many have started
    enqueued_at: datetime | None = None
    next_at: datetime | None = None
    ended_at: datetime | None = None
    reason: str = ""  #: why a dead job was given up
    ahead: int | None = None  #: of a waiting job: its tenant's jobs before it in its level
    held_back: dict[str, Any] | None = None  #: the rule that keeps it waiting
    attempts: list[Attempt] = field(default_factory=list)
    progress: Any = None
    output: Any = None
    output_dropped: bool = False

    @property
    def ended(self) -> bool:
        """Whether the job will never run again."""
        return self.state in ENDED


def job(queue: str, seq: int | None = None, *, id: Name | None = None, key: Name | None = None, socket: str | None = None) -> Job:
    """Return the job with this ``seq``, or the newest with this ``id``: the tenant ``key``'s, or without a key any tenant's.

    Raises :class:`FairleadError` with the code ``unknown_job`` if there is none, or it has ended and is not in the queue's history.
    """
    reference = _reference(seq, id, key)
    return _one(shared(socket).call("GET", _path(queue, reference)), reference)


def jobs(queue: str, *, state: str | None = None, key: Name | None = None, id: Name | None = None, socket: str | None = None) -> Iterator[Job]:
    """Yield a queue's jobs, fetching pages as needed."""
    query = _given(state=state, key=key, id=id)
    while True:
        page = parse(shared(socket).call("GET", _path(queue, query)))
        yield from map(_job, page["jobs"])
        if not page.get("next"):
            return
        query["after"] = page["next"]


def wait(
    queue: str,
    seq: int | None = None,
    *,
    id: Name | None = None,
    key: Name | None = None,
    timeout: Duration | None = None,
    socket: str | None = None,
) -> Job:
    """Return a job once it has ended, or as it is after ``timeout``: check ``ended``. A restart of the agent does not end the wait."""
    waiting = Waiting(job(queue, seq, id=id, key=key, socket=socket), timeout)
    while not waiting.over():
        try:
            with shared(socket).borrow_for_long() as connection:
                waiting.answered(connection.call("GET", waiting.request()))
        except FairleadError as error:
            waiting.failed(error)
        time.sleep(waiting.pause())
    return waiting.job


def cancel(queue: str, seq: int | None = None, *, id: Name | None = None, key: Name | None = None, socket: str | None = None) -> bool:
    """Cancel one job, and return whether there was one to cancel. The queue needs ``app_cancel: true``.

    An ``id`` without a ``key`` means the job that has no key.
    """
    body = json.dumps(_reference(seq, id, key)).encode()
    answer = json.loads(shared(socket).call("POST", f"{queue_path(queue)}/jobs/cancel", body))
    return bool(answer["waiting"] or answer["running"])


class Waiting:
    """The decisions of one wait, shared by its blocking and its asyncio form."""

    def __init__(self, first: Job, timeout: Duration | None) -> None:
        self.job = first
        self._reference: dict[str, Any] = {"seq": first.seq} if first.seq else {"id": first.id, "key": first.key}
        self._asked = time.monotonic()
        self._end = math.inf if timeout is None else self._asked + seconds(timeout)
        self._error: FairleadError | None = None

    def over(self) -> bool:
        """Report whether the wait has ended. Raise the agent's last error instead of passing off a stale job as current."""
        late = time.monotonic() >= self._end
        if late and self._error is not None:
            raise self._error
        return late or self.job.ended

    def request(self) -> str:
        self._asked = time.monotonic()
        span = min(max(self._end - self._asked, 0), LONGEST_REQUEST)
        return _path(self.job.queue, {**self._reference, "wait": spelled(span)})

    def answered(self, body: bytes) -> None:
        self.job = _one(body, self._reference)
        self._error = None

    def failed(self, error: FairleadError) -> None:
        if error.code == "forbidden" or 400 <= error.status < 500:
            raise error
        if self._error is None:
            log.warning("%s; still waiting for job %s of %s", error, self.job.seq or self.job.id, self.job.queue)
        self._error = error

    def pause(self) -> float:
        return 0 if self.job.ended else max(min(self._asked + SHORTEST_ROUND, self._end) - time.monotonic(), 0)


def _given(**options: object) -> dict[str, Any]:
    return {name: text(name, value) for name, value in options.items() if value is not None}


def _reference(seq: int | None, id: Name | None, key: Name | None) -> dict[str, Any]:
    if seq is None and id not in (None, ""):
        return _given(id=id, key=key)
    if id is not None or key is not None or not str(seq).isdecimal() or not seq:
        raise ValueError("name a job either by its seq, a number from 1, or by id= and key=; a delayed job has no seq yet")
    return {"seq": int(seq)}


def _path(queue: str, query: dict[str, Any]) -> str:
    rest = dict(query)
    seq = f"/{rest.pop('seq')}" if "seq" in rest else ""
    return f"{queue_path(queue)}/jobs{seq}?{urlencode(rest)}"


def _one(body: bytes, reference: dict[str, Any]) -> Job:
    answer = parse(body)
    if "seq" in reference:
        return _job(answer)
    if not answer["jobs"]:
        hint = answer.get("note", "check the id and the key")
        raise FairleadError("unknown_job", f"no job has the id {reference['id']!r}: {hint}", status=404)
    return _job(answer["jobs"][0])


def _job(answer: dict[str, Any]) -> Job:
    members = _known(Job, answer)
    members["attempts"] = [Attempt(**_known(Attempt, attempt)) for attempt in answer.get("attempts") or []]
    return Job(**members)


def _known(kind: type[Job | Attempt], answer: dict[str, Any]) -> dict[str, Any]:
    """Keep the members that this version knows, and parse the times."""
    names = answer.keys() & {member.name for member in fields(kind)}
    return {name: moment(answer[name]) if name.endswith("_at") else answer[name] for name in names}
