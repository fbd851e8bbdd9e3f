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

from .answers import content, parse
from .connection import configured, queue_path, shared
from .errors import Duration, FairleadError, seconds, spelled
from .messages import moment
from .outages import Outage
from .values import ANY_TENANT, AnyTenant, Name, tenant_filter, text
from .waits import waits_of

log = logging.getLogger("fairlead_client")

ENDED = frozenset({"done", "dead", "cancelled", "expired", "evicted", "purged", "replaced"})
LONGEST_REQUEST = 45.0  # seconds: less than a connection's patience
SHORTEST_ROUND = 0.5  # seconds between requests that come back early
NO_KEY = "Without a key, only a job without a tenant matches: pass the tenant's key, or key=ANY_TENANT"


@dataclass(frozen=True)
class Attempt:
    """One run of a job."""

    attempt: int = 0
    started_at: datetime | None = None
    ended_at: datetime | None = None
    agent: str = ""
    error: str = ""


@dataclass(frozen=True)
class Step:
    """A stored step of a job."""

    name: str
    at: datetime  #: when it was stored
    value: Any = None  #: comes with the payload
    cost: int | None = None  #: what it has cost; None for a step without a cost
    signal: bool = False  #: it is the outcome of a wait, whose value is None after a timeout


@dataclass(frozen=True)
class AwaitedSignal:
    """A signal that a job waits for."""

    name: str
    until: datetime  #: when the wait times out


@dataclass(frozen=True)
class Job:
    """A job's state and history."""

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
    snooze_reason: str = ""  #: why it was snoozed, until it starts again
    kind: str = ""
    data: bytes | None = None  #: the payload, if it was asked for and the job is unfinished or dead
    content_type: str = ""  #: comes with the payload
    headers: dict[str, str] = field(default_factory=dict)  #: come with the payload
    lock: str = ""  #: while the job waits for it, ``held_back["holder"]`` is the seq of a job that holds it
    lock_limit: int | None = None  #: how many jobs may hold the lock; None without one
    # Only the lookup of one job has the following fields. Lists leave them out.
    place: int | None = None  #: an estimate of how many waiting jobs, of any tenant, start before this one; it can rise
    expected_at: datetime | None = None  #: an estimate of when it starts
    at_least: bool = False  #: both estimates are lower bounds
    steps: list[Step] = field(default_factory=list)  #: of an unfinished or dead job, the oldest first
    steps_cost: int = 0  #: the sum of those steps' costs
    waiting_for: list[AwaitedSignal] = field(default_factory=list)
    # Lists have the following fields too.
    paused: str = ""  #: why a retrying job has paused between its steps: sleep, signal, budget, storage, give_way or stopping
    paused_until: datetime | None = None  #: when its sleep or wait ends

    @property
    def ended(self) -> bool:
        """Whether the job will never run again."""
        return self.state in ENDED


def job(
    queue: str, seq: int | None = None, *, id: Name | None = None, key: Name | AnyTenant | None = None, payload: bool = False, socket: str | None = None
) -> Job:
    """Return the job with this ``seq``, or the newest with this ``id`` of the tenant ``key``.

    An ``id`` without a ``key`` means the job that has no key. ``key=ANY_TENANT`` searches all tenants.
    ``payload=True`` also fetches the ``data``, ``content_type``, ``headers`` and step values of a job that is unfinished or dead.
    Raises :class:`FairleadError` with the code ``unknown_job`` if there is none, or it has ended and is not in the queue's history.
    """
    reference = _lookup_reference(seq, id, key)
    return _one(shared(socket).call("GET", _path(queue, {**reference, **_given(payload="true" if payload else None)})), reference)


def jobs(
    queue: str,
    *,
    state: str | None = None,
    key: Name | AnyTenant | None = ANY_TENANT,
    id: Name | None = None,
    kind: str | None = None,
    payload: bool = False,
    socket: str | None = None,
) -> Iterator[Job]:
    """Yield a queue's jobs, fetching pages as needed. ``key=None`` means the jobs that have no key. ``payload`` is as for :func:`job`."""
    query = {**_given(state=state, id=id, kind=kind, payload="true" if payload else None), **tenant_filter(key)}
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
    key: Name | AnyTenant | None = None,
    timeout: Duration | None = None,
    socket: str | None = None,
) -> Job:
    """Return a job once it has ended, or as it is after ``timeout``: check ``ended``. A restart of the agent does not end the wait."""
    pool, waiting = shared(socket), Waiting(queue, seq, id, key, timeout, socket)
    while True:
        try:
            with waits_of(pool).ask(queue, waiting.query()) as answer:
                if not waiting.answered(answer.result() if answer else None):
                    with pool.borrow_for_long() as connection:
                        waiting.read(connection.call("GET", waiting.path()))
        except FairleadError as error:
            waiting.failed(error)
        if found := waiting.result():
            return found
        time.sleep(waiting.pause())


def cancel(queue: str, seq: int | None = None, *, id: Name | None = None, key: Name | None = None, socket: str | None = None) -> bool:
    """Cancel one job, and return whether there was one to cancel. The queue needs ``app_cancel``.

    An ``id`` without a ``key`` means the job that has no key.
    """
    body = json.dumps(_reference(seq, id, key)).encode()
    answer = json.loads(shared(socket).call("POST", f"{queue_path(queue)}/jobs/cancel", body))
    return bool(answer["waiting"] or answer["running"])


def purge(queue: str, *, socket: str | None = None) -> int:
    """Remove the waiting jobs of all tenants, and return how many there were. The queue needs ``app_cancel: true``."""
    return int(json.loads(shared(socket).call("POST", f"{queue_path(queue)}/jobs/purge"))["removed"])


class Waiting:
    """The decisions of one wait, shared by its blocking and its asyncio form."""

    def __init__(self, queue: str, seq: int | None, id: Name | None, key: Name | AnyTenant | None, timeout: Duration | None, socket: str | None) -> None:
        self.job: Job | None = None  #: as it was seen last
        self._queue = queue
        self._reference = _lookup_reference(seq, id, key)
        self._query: dict[str, Any] = {}
        self._next_round = time.monotonic()
        self._end = math.inf if timeout is None else self._next_round + seconds(timeout)
        self._error: FairleadError | None = None
        self._outage = Outage(configured(socket), repeatable=True)

    def query(self) -> dict[str, Any]:
        """Begin a round. The first one only finds the job, so that later ones stay with it."""
        now = time.monotonic()
        self._query = dict(self._reference)
        if self.job is not None:
            self._query["wait"] = spelled(min(max(self._end - now, 0), LONGEST_REQUEST))
            self._next_round = now + SHORTEST_ROUND
        return self._query

    def path(self) -> str:
        """Return the request for this round on a connection of its own."""
        return _path(self._queue, self._query)

    def read(self, body: bytes) -> None:
        """Take the answer to that request."""
        self._seen(_one(body, self._reference))

    def answered(self, answer: dict[str, Any] | None) -> bool:
        """Take the answer from a shared connection, and report whether there is one."""
        if answer is not None:
            self._seen(_job(answer))
        return answer is not None

    def _seen(self, found: Job) -> None:
        if self.job is None:
            self._reference = {"seq": found.seq} if found.seq else {"id": found.id, "key": found.key}
        self.job, self._error = found, None

    def failed(self, error: FairleadError) -> None:
        if error.code == "unknown_job" and self.job is None and self._reference.get("key") == "" and NO_KEY not in error.message:
            raise FairleadError(error.code, f"{error.message}. {NO_KEY}", status=error.status) from None  # the answer of a shared connection
        if error.code == "forbidden" or 400 <= error.status < 500 or self.job is None and error.code != "overloaded" and not self._outage.outlasts(error):
            raise error
        if self._error is None:
            log.warning("%s; still waiting for job %s of %s", error, self._reference.get("seq") or self._reference["id"], self._queue)
        if self.job is None:
            self._next_round = time.monotonic() + SHORTEST_ROUND
        self._error = error

    def result(self) -> Job | None:
        """Return the job if the wait is over. Raise the agent's last error instead of passing off a stale job as current."""
        late = time.monotonic() >= self._end
        if late and self._error is not None:
            raise self._error
        return self.job if late or self.job is not None and self.job.ended else None

    def pause(self) -> float:
        return max(min(self._next_round, self._end) - time.monotonic(), 0)


def _given(**options: object) -> dict[str, Any]:
    return {name: text(name, value) for name, value in options.items() if value is not None}


def _reference(seq: int | None, id: Name | None, key: Name | None) -> dict[str, Any]:
    if seq is None and id not in (None, ""):
        return _given(id=id, key=key)
    if id is not None or key is not None or not str(seq).isdecimal() or not seq:
        raise ValueError("name a job either by its seq (1 or more) or by id= and key=; a delayed job has no seq yet")
    return {"seq": int(seq)}


def _lookup_reference(seq: int | None, id: Name | None, key: Name | AnyTenant | None) -> dict[str, Any]:
    """Like :func:`_reference`, but always say which tenants to search, because the agent's default is all of them."""
    reference = _reference(seq, id, None if isinstance(key, AnyTenant) else key)
    return reference if "seq" in reference else {**reference, **tenant_filter(key)}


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
        if reference.get("key") == "":
            hint = f"{hint}. {NO_KEY}"
        raise FairleadError("unknown_job", f"no job has the id {reference['id']!r}: {hint}", status=404)
    return _job(answer["jobs"][0])


def _job(answer: dict[str, Any]) -> Job:
    members = _known(Job, answer)
    members["attempts"] = [Attempt(**_known(Attempt, attempt)) for attempt in answer.get("attempts") or []]
    members["steps"] = [Step(**_known(Step, step)) for step in answer.get("steps") or []]
    members["waiting_for"] = [AwaitedSignal(**_known(AwaitedSignal, awaited)) for awaited in answer.get("waiting_for") or []]
    members["data"] = content(answer)
    members["headers"] = answer.get("headers") or {}
    members["lock_limit"] = answer.get("lock_limit", 1) if answer.get("lock") else None
    return Job(**members)


def _known(kind: type[Job | Attempt | Step | AwaitedSignal], answer: dict[str, Any]) -> dict[str, Any]:
    """Keep the members that this version knows, and parse the times."""
    names = answer.keys() & {member.name for member in fields(kind)}
    return {name: moment(answer[name]) if name.rpartition("_")[2] in ("at", "until") else answer[name] for name in names}
