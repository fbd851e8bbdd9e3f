"""The steps of one run of a job: which are stored, which are under way, and whether the run has paused or failed.

A handler can catch any exception. So a pause or a misuse is also recorded here, and that record decides how the run ends.
"""

from __future__ import annotations

import asyncio
import inspect
import math
import sys
import threading
import time
from collections.abc import Awaitable, Coroutine, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import datetime, timezone
from functools import partial
from typing import Any, Callable, NamedTuple

from .errors import MAX_DELAY, FairleadError, Paused, Reject
from .failure import members
from .messages import Message, unix_time, written
from .outcome import MAX_WRAPPERS
from .reports import encode
from .schemas import Schema
from .settling import OWN_SNOOZE, Settlement
from .step_store import MAX_NAME, MAX_VALUE, AgentStore, Store

ASK_INTERVAL = 1.0  # seconds between two questions whether to give way

# The client cannot see what a thread or task does between its steps. It assumes that no branch of the handler can go on once no step
# has been under way for a grace period.
BRANCH_GRACE = 1.0  # seconds, if the handler is known to have several branches
LONE_GRACE = 0.02  # otherwise; it lets a branch that has just been started reach its first step

Waking = Callable[[float], float]
"""Returns the waking time of a new sleep, given the present. Both are Unix times."""

_NEW = object()  # the value of a step that is not stored

_current: ContextVar[tuple[Steps, str] | None] = ContextVar("fairlead_step", default=None)
"""The run and the name of the step whose function is running."""


class _Pause(NamedTuple):
    waking: float  # 0 unless it is a sleep
    kind: str  # sleep, give_way or stopping
    reason: str


class Steps:
    """The steps of one run. Any thread or greenlet may call its methods. The ``_async`` ones belong to the handler's event loop."""

    def __init__(self, message: Message, store: Store, stopping: threading.Event) -> None:
        self._message = message
        self._store = store
        self._stopping = stopping
        self._tasks: set[asyncio.Future[Any]] = set()  # the async steps under way
        self._unawaited: set[str] = set()
        self._task_change: asyncio.Future[None] | None = None  # what the async sleeps wait for

        self._reading = threading.Lock()  # lets one branch read the stored steps for all
        self._stored: dict[str, Any] | None = None

        self._changed = threading.Condition()  # guards what follows
        self._used: set[str] = set()
        self._under_way: set[str] = set()
        self._sleeping: set[str] = set()  # the sleeps under way that wait for other branches
        self._branched = False  # the latest call overlapped another, or came from another thread or task than the handler's
        self._changed_at = -math.inf  # when a call last ended or began to wait
        self._worked = False  # this run has called the function of a step
        self._made_progress = False  # this run has stored a step
        self._asked_at = -math.inf
        self._told_to_give_way = False
        self._advice = ""  # why should_give_way has returned true
        self._pause: _Pause | None = None  # the one that ends first
        self._failure: Exception | None = None  # a misuse, or a step that could not be read or stored
        self._errors: list[Exception] = []  # what the steps' functions have raised
        # A step's error after a pause, or beside a waiting sleep. A further call shows that the handler has dealt with it.
        self._error_beside_pause: Exception | None = None
        self._ended = False

    def step(self, name: str, function: Callable[[], Any], annotation: Any = None) -> Any:
        self._enter(name, threading.get_ident())
        try:
            schema = self._schema(name, annotation)
            value = self._prepare(name, function, schema)
            if value is not _NEW:
                return value
            with self._running(name):
                value = function()
            if inspect.isawaitable(value):
                if inspect.iscoroutine(value):
                    value.close()
                raise self._fail(TypeError(f"step {name!r} returned an awaitable: use an async def handler, and await message.step(…)"))
            return self._put(name, value, schema)
        finally:
            self._leave(name)

    def sleep(self, name: str, when: Waking) -> None:
        self._enter(name, threading.get_ident())
        try:
            waking = self._waking_time(name, when)
            with self._changed:
                while wait := self._time_to_wait(name, waking):
                    self._changed.wait(wait)
        finally:
            self._leave(name)

    def step_async(self, name: str, function: Callable[[], Any], annotation: Any = None) -> Coroutine[Any, Any, Any]:
        async def perform() -> Any:
            schema = self._schema(name, annotation)
            value = await asyncio.to_thread(self._prepare, name, function, schema)
            if value is not _NEW:
                return value
            with self._running(name):
                value = function()
                if inspect.isawaitable(value):
                    value = await value
            return await asyncio.to_thread(self._put, name, value, schema)

        self._unawaited.add(repr(name))
        return self._in_task(name, perform)

    def sleep_async(self, name: str, when: Waking) -> Coroutine[Any, Any, Any]:
        async def perform() -> None:
            waking = await asyncio.to_thread(self._waking_time, name, when)
            while wait := self._time_to_wait(name, waking, dropped=asyncio.CancelledError()):
                self._task_change = self._task_change or asyncio.get_running_loop().create_future()
                await asyncio.wait([self._task_change], timeout=wait)

        self._unawaited.add(repr(name))
        return self._in_task(name, perform)

    def should_give_way(self) -> bool:
        self._leader_wants_slot()
        return self._advise()

    async def should_give_way_async(self) -> bool:
        if self._take_turn_to_ask():
            await asyncio.to_thread(self._ask)
        return self._advise()

    def end(self) -> None:
        """Start no more steps, and wait for those under way."""
        with self._changed:
            self._ended = True
            self._changed.notify_all()
            self._changed.wait_for(lambda: not self._under_way)

    async def end_async(self, *, cancel: bool = False) -> None:
        self._ended = True
        self._wake_tasks()
        if cancel:
            for task in self._tasks:
                task.cancel()
        await _wait_or_cancel(self._tasks)

    def outcome(self, problem: BaseException | None) -> BaseException | None:
        """Return what the run ends with, given what its handler has raised. None is success."""
        if self._failure is not None:
            return self._failure
        if self._pause is None:
            if problem is None and self._unawaited:
                return TypeError(f"step {min(self._unawaited)} was never awaited: put await before message.step and message.sleep")
            return problem
        escaped = [error for error in self._errors if _holds(problem, error)]
        return escaped[0] if escaped else self._error_beside_pause or self._paused(self._pause)

    def pause_fields(self, *, own_snooze: bool) -> Settlement:
        """Return what marks a snooze as a pause, or nothing. The handler's own snooze is one if should_give_way has advised it."""
        if own_snooze:
            return {"pause": self._advice, OWN_SNOOZE: True} if self._advice else {}
        if self._pause is None:
            return {}
        return {"pause": self._pause.kind, **({"no_work": True} if self._pause.kind == "sleep" and not self._worked else {})}

    async def _in_task(self, name: str, perform: Callable[[], Coroutine[Any, Any, Any]]) -> Any:
        """Run a step in a task of its own. A TaskGroup cancels the other branches when one pauses, and their steps must survive that."""
        self._unawaited.discard(repr(name))
        self._enter(name, asyncio.current_task())
        task = asyncio.ensure_future(_result_or_exit(perform))
        self._tasks.add(task)
        task.add_done_callback(partial(self._task_done, name))
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            if self._pause is None or self._message.revoked_reason:
                task.cancel()
                await _wait_or_cancel({task})
            raise
        result = task.result()
        if isinstance(result, BaseException):
            raise result
        return result

    def _task_done(self, name: str, task: asyncio.Future[Any]) -> None:
        self._tasks.discard(task)
        self._leave(name)
        self._wake_tasks()
        if not task.cancelled():
            task.exception()  # outcome() reports it, so asyncio need not log it

    def _wake_tasks(self) -> None:
        if self._task_change is not None:
            self._task_change.set_result(None)
            self._task_change = None

    def _enter(self, name: str, branch: object) -> None:
        """Count a step as under way, or raise why it may not begin. ``branch`` is the caller's task, or the id of its thread."""
        with self._changed:
            if self._failure is not None:
                raise self._failure
            if self._pause is not None and not self._outer_step():
                raise self._paused(self._pause)
            if self._ended and not self._outer_step():
                raise RuntimeError(f"step {name!r} cannot start, because the job's handler has ended")
            with self._failing(name):
                self._check_name(name)
            self._error_beside_pause = None
            self._used.add(name)
            self._branched = bool(self._under_way) or branch != self._message._handler_branch
            self._under_way.add(name)

    def _check_name(self, name: str) -> None:
        if not isinstance(name, str) or not name:
            raise TypeError(f"the name of a step is {name!r}: use a str that is not empty")
        if (size := len(name.encode())) > MAX_NAME:
            raise Reject(f"the name of step {name[:MAX_NAME]!r} has {size} bytes, but the limit is {MAX_NAME}")
        if outer := self._outer_step():
            raise RuntimeError(f"step {name!r} is nested in step {outer!r}: call it from the handler instead")
        if name in self._used:
            raise RuntimeError(f"step {name!r} is used twice in one run: give each step a name of its own")

    def _outer_step(self) -> str:
        """Return the name of the step whose function is calling, or ""."""
        current = _current.get()
        return current[1] if current and current[0] is self and current[1] in self._under_way else ""

    def _leave(self, name: str) -> None:
        with self._changed:
            self._under_way.remove(name)
            self._sleeping.discard(name)
            self._changed_at = time.monotonic()
            self._changed.notify_all()

    def _schema(self, name: str, annotation: Any) -> Schema | None:
        with self._failing(name):
            return None if annotation is None else Schema(annotation)

    def _convert(self, name: str, convert: Callable[[Any], Any], value: Any) -> Any:
        """Read or write the value of a typed step. A value that does not fit fails the run."""
        try:
            return convert(value)
        except ValueError as problem:
            raise self._fail(ValueError(f"the value of step {name!r} does not fit its type: {problem}")) from None

    def _prepare(self, name: str, function: object, schema: Schema | None) -> Any:
        """Return a step's stored value, or _NEW if its function should run now."""
        if not callable(function):
            if inspect.iscoroutine(function):
                function.close()
            raise self._fail(TypeError(f"step {name!r} got {type(function).__name__}, not a function: write lambda: before the call"))
        value = self._read(name)
        if value is not _NEW:
            return self._convert(name, schema.read, value) if schema else value
        if reason := self._message.revoked_reason:
            raise self._fail(FairleadError(reason, f"step {name!r} did not start, because the job was revoked"))
        if self._stopping.is_set():
            raise self._pause_until(0, "stopping", f"its worker stopped before step {name!r}")
        if self._made_progress and self._leader_wants_slot():  # without progress, a job could lose its slot in every run
            raise self._pause_until(0, "give_way", f"gave way before step {name!r}")
        return _NEW

    def _waking_time(self, name: str, when: Waking) -> float:
        """Return the stored waking time of a sleep, and store it first if the sleep is new."""
        value = self._read(name)
        if value is _NEW:
            now = self._store.now()
            try:
                waking = when(now)
            except (OverflowError, TypeError, ValueError) as problem:
                raise self._fail(ValueError(f"sleep {name!r} is not valid: {problem}")) from None
            if not -math.inf < waking <= now + MAX_DELAY:
                raise self._fail(ValueError(f"sleep {name!r} would last {waking - now:.0f} seconds, but the limit is 365 days"))
            value = self._put(name, written(datetime.fromtimestamp(max(waking, now), timezone.utc)))
        try:
            return unix_time(value)
        except ValueError:
            raise self._fail(ValueError(f"sleep {name!r} has the name of a stored step that is no sleep: rename it")) from None

    def _time_to_wait(self, name: str, waking: float, dropped: BaseException | None = None) -> float:
        """Return the seconds after which a sleep should ask again, or 0 if it is over. Pause the job once no branch can go on.

        A sleep that the handler has left behind ends its branch, with ``dropped`` if that is given. It does not pause the job.
        """
        with self._changed:
            left, reason = self._store.time_until(waking), f"sleeping in step {name!r}"
            if name not in self._sleeping:
                if left <= 0:
                    return 0
                self._sleeping.add(name)
                self._changed_at = time.monotonic()
            if self._failure is not None:
                raise self._failure
            if self._pause is None:
                if self._ended:
                    raise dropped or Paused(left, reason)
                if len(self._sleeping) < len(self._under_way):
                    return left
                if (wait := min(left, self._grace_left())) > 0:
                    return wait
            raise self._pause_until(waking, "sleep", reason)

    def _grace_left(self) -> float:
        """Return how much longer an idle run waits for another step. The wait ends well before the job's timeout."""
        left = self._changed_at + (BRANCH_GRACE if self._branched else LONE_GRACE) - time.monotonic()
        limit = self._message.timeout_at
        return min(left, limit.timestamp() - time.time() - BRANCH_GRACE) if limit else left

    def _read(self, name: str) -> Any:
        with self._reading, self._failing(name):
            if self._stored is None:
                self._stored = self._store.read()
            return self._stored.pop(name, _NEW)

    def _put(self, name: str, value: Any, schema: Schema | None = None) -> Any:
        with self._failing(name):
            if schema:
                text = self._convert(name, schema.write, value)
            else:
                # Bytes would come back as a str, and only if they happened to be UTF-8.
                text = encode(f"the value of step {name!r}", value, sys.maxsize, bytes_as_text=False)
            if (size := len(text.encode())) > MAX_VALUE:
                raise Reject(f"the value of step {name!r} has {size} bytes as JSON, but the limit is {MAX_VALUE}: store it elsewhere")
            stored = self._store.put(name, text)
        self._made_progress = True
        return self._convert(name, schema.read, stored) if schema else stored

    @contextmanager
    def _running(self, name: str) -> Iterator[None]:
        """Surround a step's function, to notice nested steps and its error."""
        self._worked = True
        token = _current.set((self, name))
        try:
            yield
        except Exception as error:
            with self._changed:
                self._errors.append(error)
                if (self._pause is not None or self._sleeping) and self._error_beside_pause is None:
                    self._error_beside_pause = error
            raise
        finally:
            _current.reset(token)

    @contextmanager
    def _failing(self, name: str) -> Iterator[None]:
        """Have any exception fail the run, even if the handler catches it."""
        try:
            yield
        except FairleadError as error:
            text = f"step {name!r}: {error.message}"
            raise self._fail(Reject(text) if error.status == 413 else FairleadError(error.code, text, status=error.status)) from None
        except Exception as error:
            self._fail(error)
            raise

    def _fail(self, error: Exception) -> Exception:
        """Record the run's first failure, or its first rejection, and return the error."""
        with self._changed:
            if self._failure is None or isinstance(error, Reject) and not isinstance(self._failure, Reject):
                self._failure = error
        return error

    def _pause_until(self, waking: float, kind: str, reason: str) -> Paused:
        pause = _Pause(waking, kind, reason)
        with self._changed:
            self._pause = min(self._pause or pause, pause)
            return self._paused(self._pause)

    def _paused(self, pause: _Pause) -> Paused:
        return Paused(min(self._store.time_until(pause.waking), MAX_DELAY), pause.reason)

    def _advise(self) -> bool:
        """Report whether the handler should free its slot, and remember the reason."""
        if self._stopping.is_set():
            self._advice = "stopping"
        elif self._told_to_give_way:
            self._advice = "give_way"
        return bool(self._advice)

    def _leader_wants_slot(self) -> bool:
        if self._take_turn_to_ask():
            self._ask()
        return self._told_to_give_way

    def _take_turn_to_ask(self) -> bool:
        """Report whether the caller should ask the leader now."""
        start, now = self._message.give_way_at, time.monotonic()
        if start is None or time.time() < start.timestamp() or self._stopping.is_set() or self._told_to_give_way:
            return False
        with self._changed:
            if now < self._asked_at + ASK_INTERVAL:
                return False
            self._asked_at = now
            return True

    def _ask(self) -> None:
        if self._store.give_way():
            self._told_to_give_way = True


def at_agent(socket: str, stopping: threading.Event, message: Message) -> Steps:
    """Return the steps of a job that a worker has pulled."""
    return Steps(message, AgentStore(socket, message), stopping)


def run_handler(handler: Callable[[Any], Any], message: Message) -> Any:
    """Call a plain handler, and wait for its steps under way. Raise the run's pause or failure, whatever the handler did about it."""
    message._handler_branch = threading.get_ident()
    try:
        result = handler(message)
    except BaseException as raised:
        if message._steps is not None:
            message._steps.end()
            _raise_outcome(message._steps, raised)
        raise
    if message._steps is not None:
        message._steps.end()
        _raise_outcome(message._steps, None)
    return result


async def run_handler_async(handler: Callable[[Any], Awaitable[Any]], message: Message) -> None:
    """The same for a handler that is ``async def``."""
    message._handler_branch = asyncio.current_task()
    try:
        await handler(message)
    except BaseException as raised:
        if message._steps is not None:
            await message._steps.end_async(cancel=isinstance(raised, asyncio.CancelledError) and bool(message.revoked_reason))
            _raise_outcome(message._steps, raised)
        raise
    if message._steps is not None:
        await message._steps.end_async()
        _raise_outcome(message._steps, None)


def _raise_outcome(steps: Steps, problem: BaseException | None) -> None:
    """Raise the run's outcome, unless that is what the handler has raised already."""
    outcome = steps.outcome(problem)
    if outcome is not None and outcome is not problem:
        raise outcome


def _holds(problem: BaseException | None, error: Exception, depth: int = 0) -> bool:
    """Report whether an exception is this error, was raised from it, or holds it as a group."""
    if problem is None or depth > MAX_WRAPPERS:
        return False
    return problem is error or any(_holds(inner, error, depth + 1) for inner in (*members(problem), problem.__cause__))


async def _result_or_exit(perform: Callable[[], Awaitable[Any]]) -> Any:
    """Return the two exceptions with which a task would end its event loop, so that the handler's task can raise them."""
    try:
        return await perform()
    except (SystemExit, KeyboardInterrupt) as raised:
        return raised


async def _wait_or_cancel(tasks: set[asyncio.Future[Any]]) -> None:
    """Wait until the tasks have ended, and pass each cancellation on to them."""
    while pending := [task for task in tasks if not task.done()]:
        try:
            await asyncio.wait(pending)
        except asyncio.CancelledError:
            for task in pending:
                task.cancel()
