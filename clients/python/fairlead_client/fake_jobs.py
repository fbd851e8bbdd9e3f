"""The job history of :class:`fairlead_client.testing.FakeAgent`, which guards it with its lock."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from typing import Any
from urllib.parse import unquote

from .errors import FairleadError, seconds
from .fake_steps import MemoryStore
from .lookup import ENDED
from .messages import Message, moment, written
from .values import MAX_LOCK, MAX_LOCK_LIMIT

STATES = ENDED | {"delayed", "waiting", "running", "retrying"}
WAIT_MARGIN = 1  # seconds that keep the end of a short wait in the future, so that its job pauses


def _now() -> str:
    return datetime.now(timezone.utc).isoformat()


def is_delayed(headers: Mapping[str, str]) -> bool:
    """Report whether a publish with these headers is due in the future."""
    try:
        if "fairlead-at" in headers:
            return moment(headers["fairlead-at"]) > datetime.now(timezone.utc)
        return seconds(headers.get("fairlead-delay", 0)) > 0
    except (TypeError, ValueError):  # the fake does not wait, so it accepts any text here
        return True


def read_lock(headers: Mapping[str, str]) -> tuple[str, int]:
    """Return the lock of a publish and its limit. Raise FairleadError where an agent would."""
    lock, limit = unquote(headers.get("fairlead-lock", "")), headers.get("fairlead-lock-limit", "1")
    if len(lock.encode()) > MAX_LOCK:
        raise FairleadError("bad_request", f"the lock's name has {len(lock.encode())} bytes, but the limit is {MAX_LOCK}", status=400)
    if not limit.isdecimal() or not 1 <= int(limit) <= MAX_LOCK_LIMIT:
        raise FairleadError(
            "bad_request", f"the lock limit {limit!r} is not valid: use a whole number from 1 to {MAX_LOCK_LIMIT}", status=400
        )
    if not lock and "fairlead-lock-limit" in headers:
        raise FairleadError("bad_request", "a lock limit needs a lock: add a lock, or remove the limit", status=400)
    return lock, int(limit)


@dataclass
class Record:
    """What has happened to one job."""

    message: Message
    steps: MemoryStore
    timeout: float = 0
    state: str = "waiting"
    attempts: list[dict[str, Any]] = field(default_factory=list)
    progress: Any = None
    output: Any = None
    output_dropped: bool = False
    delayed: bool = False
    reason: str = ""  #: why it is dead
    pause: str = ""  #: of its latest settlement
    wakes_at: datetime | None = None  #: if that was a sleep or a wait
    waits: dict[str, datetime] = field(default_factory=dict)  #: the deadlines of its waits that have no outcome
    woken: bool = False  #: one of its waits has ended since it last started
    parked: bool = False  #: it does not start until one of its waits ends

    @property
    def shown_state(self) -> str:
        """The state in lookups. A paused job is retrying there, although the fake lets it start at once."""
        return "retrying" if self.pause and self.state == "waiting" else self.state

    def wait(self, name: str, timeout: float) -> dict[str, Any]:
        """Answer the job's wait for a signal. Time does not end a wait here, unless its timeout is 0."""
        if self.steps.is_decided(name) or not timeout and name not in self.waits:
            return self.steps.wait(name, timeout)
        deadline = datetime.now(timezone.utc) + timedelta(seconds=timeout)
        self.waits.setdefault(name, deadline)
        return {"until": written(deadline + timedelta(seconds=self.steps.skipped_seconds + WAIT_MARGIN))}

    def end_wait(self, name: str, value: str) -> dict[str, Any]:
        """Store JSON text as the outcome of a wait, and return the answer for the sender. "null" stands for a timeout."""
        duplicate = self.steps.is_decided(name)
        if self.steps.decide(name, value) is None and value != "null":
            raise FairleadError("wait_timed_out", f"the wait of job {self.message.seq} for the signal {name!r} has timed out", status=409)
        if self.waits.pop(name, None):
            self.woken, self.parked = True, False
        return {"seq": self.message.seq, "duplicate": duplicate}

    def started(self) -> None:
        self.state = "running"
        self.woken = False
        self.attempts.append({"attempt": len(self.attempts) + 1, "started_at": _now(), "agent": "fake"})

    def settled(self, settlement: Mapping[str, Any], state: str) -> None:
        self.state = state
        if state == "dead":
            self.reason = "rejected" if settlement["result"] == "reject" else "max_attempts"
        self.pause = settlement.get("pause", "")
        delay = seconds(settlement.get("delay") or 0)
        self.wakes_at = datetime.now(timezone.utc) + timedelta(seconds=delay) if self.pause in ("sleep", "signal") else None
        waiting = self.pause == "signal" and not settlement.get("reason", "").startswith("sleeping")  # an earlier sleep ends at once
        self.parked = waiting and not self.woken
        self.progress = settlement.get("progress", self.progress) if self.pause else None
        self.output = settlement.get("output")
        self.output_dropped = settlement.get("output_dropped", False)
        if settlement["result"] == "snooze":
            del self.attempts[-1:]
            self.steps.skipped_seconds += 0 if waiting else delay
        elif self.attempts:
            self.attempts[-1].update(ended_at=_now(), error=settlement.get("reason", ""))


class History:
    """All jobs of a fake agent."""

    def __init__(self, max_step_bytes: int) -> None:
        self._max_step_bytes = max_step_bytes
        self._records: dict[int, Record] = {}

    def of(self, message: Message) -> Record:
        if message.seq not in self._records:
            self._records[message.seq] = Record(message, MemoryStore({}, max_bytes=self._max_step_bytes))
        return self._records[message.seq]

    def queues(self) -> set[str]:
        return {record.message.queue for record in self._records.values()}

    def find(self, queue: str, query: Mapping[str, Any]) -> list[Record]:
        """Return the jobs with the query's seq, id, key, kind and state: newest first if it has an id."""
        if query.get("state", "done") not in STATES:
            raise FairleadError(
                "bad_request", f"state={query['state']!r} is not a job state: use one of {', '.join(sorted(STATES))}", status=400
            )
        wanted = {"queue": queue, **{name: str(query[name]) for name in ("seq", "id", "key", "kind") if name in query}}
        if "id" in wanted:
            wanted["id"] = wanted["id"].strip(" \t")
        found = [
            record
            for record in self._records.values()
            if query.get("state") in (None, record.shown_state) and all(str(getattr(record.message, n)) == v for n, v in wanted.items())
        ]
        return found[::-1] if "id" in query else found

    def recipient(self, queue: str, query: Mapping[str, Any]) -> Record:
        """Return the unfinished job that a signal names. Raise FairleadError unless there is exactly one."""
        found = [record for record in self.find(queue, query if "seq" in query else {"key": "", **query}) if record.state not in ENDED]
        if not found:
            raise FairleadError("unknown_job", f"this tenant has no such unfinished job in queue {queue}: check the key and the id", status=404)
        if len(found) > 1:
            raise FairleadError("ambiguous_id", "several unfinished jobs have this id: name the job by its seq", status=409)
        return found[0]

    def holder(self, queue: str, key: str, id: str, delayed: bool | None = None) -> Record | None:
        """Return the job of which a new one with this id would be a duplicate. ``delayed`` looks only at jobs with or without a delay."""
        found = self.find(queue, {"id": id, "key": key}) if id else []
        found = [record for record in found if delayed in (None, record.delayed)]
        return found[0] if found and found[0].state not in ("cancelled", "purged") else None

    def view(self, record: Record, *, payload: bool = False, single: bool = False) -> dict[str, Any]:
        """Return a job as an agent writes it. ``single`` adds what lists leave out."""
        message = record.message
        job = {name: getattr(message, name) for name in ("queue", "seq", "id", "key", "kind", "priority", "lock", "lock_limit")}
        job.update(state=record.shown_state, attempt=len(record.attempts), attempts=record.attempts, enqueued_at=message.enqueued_at.isoformat())
        job.update(progress=record.progress, output=record.output, output_dropped=record.output_dropped, reason=record.reason)
        if record.shown_state == "retrying":
            job["paused"] = record.pause
            if record.wakes_at:
                job["paused_until"] = record.wakes_at.isoformat()
        if record.shown_state == "waiting":
            others = self.find(message.queue, {"key": message.key, "state": "waiting"})
            job["ahead"] = sum(other.message.priority == message.priority and other.message.seq < message.seq for other in others)
        if single and record.shown_state == "waiting":
            waiting = [other.message for other in self.find(message.queue, {"state": "waiting"})]
            job.update(place=sum((other.priority, other.seq) < (message.priority, message.seq) for other in waiting), expected_at=_now())
        if single and record.state in ("waiting", "running", "dead"):
            job["steps"] = record.steps.view(values=payload)
            job["steps_cost"] = sum(step.get("cost", 0) for step in job["steps"])
            job["waiting_for"] = [{"name": name, "until": written(until)} for name, until in record.waits.items()]
        if payload and record.state in ("waiting", "running", "dead"):
            job.update(data_base64=b64encode(message.data).decode(), content_type=message.content_type, headers=message.headers)
        return job
