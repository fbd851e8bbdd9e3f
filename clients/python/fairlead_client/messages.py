"""What handlers get, and how it comes out of a pull's answer."""

from __future__ import annotations

import json
import logging
import re
import struct
import threading
from contextvars import Context
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Coroutine, Dict, Iterator, Optional, Tuple, Type, TypeVar, overload

from .errors import Duration, seconds
from .outages import Running
from .reports import MAX_COST as MAX_COST
from .reports import MAX_PROGRESS, encode, whole_cost

if TYPE_CHECKING:
    import asyncio

    from .steps import Steps

log = logging.getLogger("fairlead_client")

FRAMES = "application/vnd.fairlead.frames"

T = TypeVar("T")


class Message:
    """A message in the hands of a handler."""

    __slots__ = (
        "data", "key", "priority", "queue", "seq", "attempt", "id", "headers", "content_type", "fence", "token",
        "enqueued_at", "revoked", "revoked_reason", "max_attempts", "snoozes", "timeout_at", "output",
        "_cost", "_corrected", "_progress", "_on_progress", "_delivery", "_warned", "kind", "lock", "lock_limit",
        "give_way_at", "_open_steps", "_steps", "_opening", "_handler_branch", "_progress_json", "_on_failure", "_running", "_context",
    )  # fmt: skip

    data: bytes  #: the payload, byte for byte
    key: str  #: the tenant; "" without one
    priority: int  #: the level, 0 is the highest
    queue: str
    seq: int  #: its number in the queue
    attempt: int  #: 1 at the first delivery
    id: str  #: "" without one
    kind: str  #: what the job does; "" without one
    lock: str  #: the lock that the job holds; "" without one
    lock_limit: Optional[int]  #: how many jobs may hold it; None without a lock
    headers: Dict[str, str]  #: names in lower case
    content_type: str  #: "" without one
    fence: int  #: 0, unless the queue has a single active consumer: then it grows from one worker to the next
    token: str  #: names this delivery
    enqueued_at: datetime  #: when it was stored, in UTC
    max_attempts: int  #: the job is given up when this attempt fails; 0 is never. A definition's handler also sees that definition's limit
    snoozes: int  #: how often it was snoozed
    timeout_at: Optional[datetime]  #: when this attempt is revoked; None without a time limit
    give_way_at: Optional[datetime]  #: from when it may have to give up its slot; None unless the queue sets steps.give_way
    output: Any  #: set it to the job's result; it is stored when the handler returns, if the queue has a history
    revoked_reason: str  #: timeout, cancelled, expired or lease_lost; "" until it is revoked

    revoked: threading.Event
    """Set when the message is not this worker's any more (its lease ended, it timed out or was cancelled): stop working on it."""

    def __init__(self, data: bytes, delivery: Dict[str, Any]) -> None:
        self.data = data
        self.key = delivery["key"]
        self.priority = delivery["priority"]
        self.queue = delivery["queue"]
        self.seq = delivery["seq"]
        self.attempt = delivery["attempt"]
        self.id = delivery.get("id", "")
        self.kind = delivery.get("kind", "")
        self.lock = delivery.get("lock", "")
        self.lock_limit = (delivery.get("lock_limit") or 1) if self.lock else None
        self.headers = delivery["headers"]
        self.content_type = delivery.get("content_type", "")
        self.fence = delivery["fence"]
        self.token = delivery["token"]
        self.enqueued_at = moment(delivery["enqueued_at"])
        self.revoked = self._event()
        self.revoked_reason = ""
        self.max_attempts = delivery.get("max_attempts", 0)
        self.snoozes = delivery.get("snoozes", 0)
        self.timeout_at = moment(delivery["timeout_at"]) if delivery.get("timeout_at") else None
        self.give_way_at = moment(delivery["give_way_at"]) if delivery.get("give_way_at") else None
        self.output = None
        self._cost: int = delivery.get("cost", 1)
        self._corrected = False
        self._progress: Any = None
        self._progress_json = ""
        self._on_progress: Optional[Callable[[str, str], None]] = None
        self._delivery = delivery
        self._warned: Tuple[str, ...] = ()
        self._open_steps: Optional[Callable[[Message], Steps]] = None
        self._steps: Optional[Steps] = None  # made at the first use
        self._opening = threading.Lock()
        self._handler_branch: object = None  # the task that runs the handler, or the id of its thread
        self._on_failure: Optional[Exception] = None  # the Reject or RetryAfter that a job definition makes of a failure
        self._running = Running(self.token, patience=0)  # until a worker starts it, so a test's message never waits
        self._context: Optional[Context] = None  # that of its handler

    def json(self) -> Any:
        """Return the payload, decoded as JSON."""
        return json.loads(self.data)

    @overload
    def step(self, name: str, function: Callable[[], Any], *, cost: float | None = None, used: Callable[[Any], float] | None = None) -> Any: ...

    @overload
    def step(
        self, name: str, function: Callable[[], T], *, type: Type[T], cost: float | None = None, used: Callable[[T], float] | None = None
    ) -> T: ...

    def step(
        self, name: str, function: Callable[[], Any], *, type: Any = None, cost: float | None = None, used: Callable[[Any], float] | None = None
    ) -> Any:
        """Call ``function`` and store its result, unless an earlier run of this job has. Return the stored value, decoded from JSON.

        The queue needs ``steps: true``. A step that is cut off runs again. Before a new step it raises :class:`Paused` if the worker is
        stopping or the job should give way. Use each name once in a run, and do not nest steps.

        An error is not stored. So catch an expected error inside ``function``, and return the outcome. If the handler catches it and falls
        back to another step, the next run calls ``function`` again, and both may take effect::

            def try_card():
                try:
                    charge_card()
                    return True
                except CardDeclined:
                    return False

            if not message.step("card", try_card):
                message.step("invoice", send_invoice)

        With ``type``, such as a dataclass or a pydantic model, it returns that type. A value that does not fit fails the attempt.
        One that would be lost or replaced, such as a secret that is written as asterisks, rejects the job.

        A new step first pays ``cost``, and the job pauses until its budgets allow that. ``used`` gets the function's result, and returns the
        real cost. If it fails, the step is stored with its declared cost, and the attempt fails. ``used`` without ``cost`` declares 0.
        """
        return self._own_steps().step(name, function, type, cost, used)

    @overload
    def wait_for(self, name: str, timeout: Duration) -> Any: ...

    @overload
    def wait_for(self, name: str, timeout: Duration, *, type: Type[T]) -> Optional[T]: ...

    def wait_for(self, name: str, timeout: Duration, *, type: Any = None) -> Any:
        """Return the value of the job's signal of this name, or None once ``timeout``, which is at most ten years, has passed without it.

        Until then the job pauses as in :meth:`sleep`. The outcome is stored, and an earlier signal counts. ``type`` is as for :meth:`step`.
        """
        return self._own_steps().wait_for(name, timeout, type)

    def sleep(self, name: str, duration: Duration) -> None:
        """Store a waking time, at most ten years away, as a step. Until then it raises :class:`Paused`, and the job waits without a slot.

        A stored sleep ignores ``duration``, and a negative one means no wait. While other threads or tasks run steps, it waits for them first.
        """
        self._own_steps().sleep(name, lambda now: now + seconds(duration))

    def sleep_until(self, name: str, time: datetime | str) -> None:
        """Like :meth:`sleep`, until a ``datetime`` or RFC 3339 text. A time in the past means no wait."""
        self._own_steps().sleep(name, lambda _now: unix_time(time))

    def should_give_way(self) -> bool:
        """Report whether the worker is stopping, or another job should have this slot. If so, save your progress and raise ``Snooze(0)``."""
        return self._own_steps().should_give_way()

    def _own_steps(self) -> Steps:
        with self._opening:
            if self._steps is None:
                if self._open_steps is None:
                    raise RuntimeError("this message has no steps: take it from a worker, or from fairlead_client.testing.message")
                self._steps = self._open_steps(self)
            return self._steps

    @property
    def cost(self) -> int:
        """What the publisher declared that the job would use. Set it to what this attempt has really used; a fraction is rounded up."""
        return self._cost

    @cost.setter
    def cost(self, used: int) -> None:
        try:
            self._cost = whole_cost(used)
        except ValueError as problem:
            return self._ignore("cost", problem)
        self._corrected = True

    @property
    def progress(self) -> Any:
        """How far the job is. Assign any value of at most 1 KiB as JSON, and readers of the job see it within two seconds."""
        return self._progress

    @progress.setter
    def progress(self, value: Any) -> None:
        try:
            text = encode("progress", value, MAX_PROGRESS)
        except ValueError as problem:
            return self._ignore("progress", problem)
        self._progress, self._progress_json = value, text
        if self._on_progress is not None:
            self._on_progress(self.token, text)

    def _ignore(self, name: str, problem: ValueError) -> None:
        """Warn once of a value that cannot be reported, because no report may fail a job. A message that a test made raises instead."""
        if self._on_progress is None:
            raise problem
        if name not in self._warned:
            self._warned += (name,)
            log.warning("%r: %s; it is ignored", self, problem)

    def _event(self) -> Any:
        return threading.Event()

    def __repr__(self) -> str:
        names = "".join(f", {name} {value!r}" for name, value in (("kind", self.kind), ("id", self.id)) if value)
        return f"<{type(self).__name__} {self.seq} of {self.queue}, key {self.key!r}, attempt {self.attempt}{names}>"


class AsyncMessage(Message):
    """The same for handlers that are ``async def``: ``await message.revoked.wait()``, ``await message.step(…)``."""

    __slots__ = ()

    revoked: asyncio.Event  # type: ignore[assignment] # the same idea, for a coroutine

    @overload  # type: ignore[override] # it is awaited
    def step(
        self, name: str, function: Callable[[], Any], *, cost: float | None = None, used: Callable[[Any], float] | None = None
    ) -> Coroutine[Any, Any, Any]: ...

    @overload
    def step(
        self, name: str, function: Callable[[], Awaitable[T] | T], *, type: Type[T], cost: float | None = None, used: Callable[[T], float] | None = None
    ) -> Coroutine[Any, Any, T]: ...

    def step(
        self, name: str, function: Callable[[], Any], *, type: Any = None, cost: float | None = None, used: Callable[[Any], float] | None = None
    ) -> Coroutine[Any, Any, Any]:
        """Await it. ``function`` is called in the event loop, and its result is awaited if it is awaitable.

        An error is not stored. So catch an expected error inside ``function``, and return the outcome, as :meth:`Message.step` shows.
        """
        return self._own_steps().step_async(name, function, type, cost, used)

    @overload  # type: ignore[override] # it is awaited
    def wait_for(self, name: str, timeout: Duration) -> Coroutine[Any, Any, Any]: ...

    @overload
    def wait_for(self, name: str, timeout: Duration, *, type: Type[T]) -> Coroutine[Any, Any, Optional[T]]: ...

    def wait_for(self, name: str, timeout: Duration, *, type: Any = None) -> Coroutine[Any, Any, Any]:
        return self._own_steps().wait_for_async(name, timeout, type)

    def sleep(self, name: str, duration: Duration) -> Coroutine[Any, Any, None]:  # type: ignore[override] # it is awaited
        return self._own_steps().sleep_async(name, lambda now: now + seconds(duration))

    def sleep_until(self, name: str, time: datetime | str) -> Coroutine[Any, Any, None]:  # type: ignore[override] # it is awaited
        return self._own_steps().sleep_async(name, lambda _now: unix_time(time))

    async def should_give_way(self) -> bool:  # type: ignore[override] # it is awaited
        return await self._own_steps().should_give_way_async()

    def _event(self) -> Any:
        import asyncio  # not at the top: the helper process does without it

        return asyncio.Event()


def moment(text: str) -> datetime:
    """Return the time that the agent has written, in RFC 3339."""
    return datetime.fromisoformat(text)


def unix_time(time: datetime | str) -> float:
    """Return the Unix time of a datetime or of RFC 3339 text. A naive datetime is local time."""
    if isinstance(time, datetime):
        return time.timestamp()
    if isinstance(time, str) and re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)", time):
        return moment(time).timestamp()
    raise ValueError(f"{time!r} is not a time: use a datetime, or text such as '2030-01-02T03:04:05Z'")


def written(time: datetime) -> str:
    """Return the time as an agent writes it."""
    return time.astimezone(timezone.utc).isoformat().replace("+00:00", "Z")


def frames(body: bytes) -> Iterator[Tuple[Dict[str, Any], bytes]]:
    """Yield the metadata and the payload of each frame."""
    at = 0
    while at < len(body):
        length, meta = struct.unpack_from(">II", body, at)
        end = at + 4 + length
        yield json.loads(body[at + 8 : at + 8 + meta]), body[at + 8 + meta : end]
        at = end
