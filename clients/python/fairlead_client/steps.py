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
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import datetime, timezone
from functools import partial
from typing import Any, Callable, NamedTuple

from .errors import MAX_DELAY, Duration, FairleadError, Paused, Reject, seconds
from .failure import members
from .messages import Message, unix_time, written
from .outages import running
from .outcome import MAX_WRAPPERS, with_cause
from .reports import encode, whole_cost
from .schemas import Schema
from .settling import Settlement
from .skipped_steps import skipped_steps
from .step_store import MAX_NAME, MAX_VALUE, AgentStore, Store
from .turns import BRANCH_GRACE, LONE_GRACE, Call, Turns

ASK_INTERVAL = 1.0  # seconds between two questions whether to give way
SETTLE_ROUNDS = 10  # rounds of an event loop in which a task's result reaches those who wait for it

Waking = Callable[[float], float]
"""Returns the waking time of a new sleep, given the present. Both are Unix times."""

Used = Callable[[Any], float]
"""Returns the real cost of a step, given the result of its function."""

_NEW = object()  # the value of a step that is not stored

_current: ContextVar[tuple[Steps, Call] | None] = ContextVar("fairlead_step", default=None)
"""The run and the step whose function is running."""


class _Pause(NamedTuple):
    waking: float  # 0 unless it is a sleep or a wait
    kind: str  # sleep, signal, budget, give_way or stopping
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
        self._read_at = -math.inf  # when the latest read began, on the store's clock

        self._lock = threading.RLock()
        self._changed = threading.Condition(self._lock)  # guards what follows
        self._wakers: dict[Call, Callable[[], object]] = {}  # each tells a held call that it is the first now; waking all would be quadratic
        self._turns = Turns()
        self._timeouts: dict[Call, float] = {}  # of the waits, in seconds
        self._used: set[Call] = set()
        self._under_way: set[Call] = set()
        self._sleeping: set[Call] = set()  # the sleeps and waits that are blocked on other branches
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

    def step(self, name: str, function: Callable[[], Any], annotation: Any, cost: float | None, used: Used | None) -> Any:
        with self._in_thread(Call("step", name), timer=False) as call:
            schema = self._schema(call, annotation)
            value = self._prepare(call, function, schema)
            if value is _NEW:
                paid = self._charge(call, cost, used)
                with self._running(call):
                    value = function()
                if inspect.isawaitable(value):
                    if inspect.iscoroutine(value):
                        value.close()
                    raise self._fail(TypeError(f"{call} returned an awaitable: use an async def handler, and await message.step(…)"))
                value = self._finish(call, value, schema, paid, used)
            self._await_rivals(call)
            return value

    def sleep(self, name: str, when: Waking) -> None:
        with self._in_thread(Call("step", name)) as call:
            waking = self._waking_time(call, when)
            self._wait_until(call, waking)
            self._await_turn(call, waking)

    def wait_for(self, name: str, timeout: Duration, annotation: Any) -> Any:
        with self._in_thread(Call("signal", name)) as call:
            while True:
                value, until = self._ask_for_signal(call, timeout, annotation)
                if until is None:
                    self._await_turn(call, self._store.now())
                    return value
                self._wait_until(call, until)

    def step_async(self, name: str, function: Callable[[], Any], annotation: Any, cost: float | None, used: Used | None) -> Coroutine[Any, Any, Any]:
        async def perform(call: Call) -> Any:
            schema = self._schema(call, annotation)
            value = await asyncio.to_thread(self._prepare, call, function, schema)
            if value is _NEW:
                paid = None if cost is None and used is None else await asyncio.to_thread(self._charge, call, cost, used)
                with self._running(call):
                    value = function()
                    if inspect.isawaitable(value):
                        value = await value
                value = await asyncio.to_thread(self._finish, call, value, schema, paid, used)
            await self._await_rivals_async(call)
            return value

        return self._to_await(Call("step", name), perform, timer=False)

    def sleep_async(self, name: str, when: Waking) -> Coroutine[Any, Any, Any]:
        async def perform(call: Call) -> None:
            waking = await asyncio.to_thread(self._waking_time, call, when)
            await self._wait_until_async(call, waking)
            await self._await_turn_async(call, waking)

        return self._to_await(Call("step", name), perform)

    def wait_for_async(self, name: str, timeout: Duration, annotation: Any) -> Coroutine[Any, Any, Any]:
        async def perform(call: Call) -> Any:
            while True:
                value, until = await asyncio.to_thread(self._ask_for_signal, call, timeout, annotation)
                if until is None:
                    await self._await_turn_async(call, self._store.now())
                    return value
                await self._wait_until_async(call, until)

        return self._to_await(Call("signal", name), perform)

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
                return TypeError(f"{min(self._unawaited)} was never awaited: put await before message.step, sleep and wait_for")
            return problem
        escaped = [error for error in self._errors if _holds(problem, error)]
        return escaped[0] if escaped else self._error_beside_pause or self._paused(self._pause)

    def warn_of_skipped_step(self) -> None:
        """Log if a run that has succeeded has not called a stored step."""
        if call := self._turns.skipped():
            skipped_steps.warn(self._message, call.name)

    def pause_fields(self, *, own_snooze: bool) -> Settlement:
        """Return what marks a snooze as a pause, or nothing. The handler's own snooze is one if should_give_way has advised it."""
        if own_snooze:
            return {"pause": self._advice} if self._advice else {}
        if self._pause is None:
            return {}
        return {"pause": self._pause.kind, **({"no_work": True} if self._pause.waking and not self._worked else {})}

    @contextmanager
    def _in_thread(self, call: Call, *, timer: bool = True) -> Iterator[Call]:
        self._enter(call, threading.get_ident(), timer)
        try:
            yield call
        finally:
            self._leave(call)

    def _to_await(self, call: Call, perform: Callable[[Call], Coroutine[Any, Any, Any]], *, timer: bool = True) -> Coroutine[Any, Any, Any]:
        self._unawaited.add(str(call))
        return self._in_task(call, partial(perform, call), timer)

    async def _in_task(self, call: Call, perform: Callable[[], Coroutine[Any, Any, Any]], timer: bool) -> Any:
        """Run a step in a task of its own. A TaskGroup cancels the other branches when one pauses, and their steps must survive that."""
        self._unawaited.discard(str(call))
        self._enter(call, asyncio.current_task(), timer)
        task = asyncio.ensure_future(_result_or_exit(perform))
        self._tasks.add(task)
        task.add_done_callback(partial(self._task_done, call))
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

    def _task_done(self, call: Call, task: asyncio.Future[Any]) -> None:
        self._tasks.discard(task)
        self._leave(call)
        self._wake_tasks()
        if not task.cancelled():
            task.exception()  # outcome() reports it, so asyncio need not log it

    def _wake_tasks(self) -> None:
        if self._task_change is not None:
            self._task_change.set_result(None)
            self._task_change = None

    def _enter(self, call: Call, branch: object, timer: bool) -> None:
        """Count a step as under way, or raise why it may not begin. ``branch`` is the caller's task, or the id of its thread."""
        with self._changed:
            if self._failure is not None:
                raise self._failure
            if self._pause is not None and not self._outer_step():
                raise self._paused(self._pause)
            if self._ended and not self._outer_step():
                raise RuntimeError(f"{call} cannot start, because the job's handler has ended")
            with self._failing(call):
                self._check_name(call)
            self._error_beside_pause = None
            self._used.add(call)
            self._branched = bool(self._under_way) or branch != self._message._handler_branch
            self._under_way.add(call)
            self._turns.enter(call, branch, time.monotonic(), timer=timer)

    def _check_name(self, call: Call) -> None:
        kind, name = call
        if not isinstance(name, str) or not name:
            raise TypeError(f"the name of a {kind} is {name!r}: use a str that is not empty")
        if (size := len(name.encode())) > MAX_NAME:
            raise Reject(f"the name of {kind} {name[:MAX_NAME]!r} has {size} bytes, but the limit is {MAX_NAME}")
        if outer := self._outer_step():
            raise RuntimeError(f"{call} is nested in {outer}: call it from the handler instead")
        if call in self._used or call in self._under_way:
            raise RuntimeError(f"{call} is used twice in one run: give each {kind} a name of its own")

    def _outer_step(self) -> Call | None:
        """Return the step whose function is calling, if any."""
        current = _current.get()
        return current[1] if current and current[0] is self and current[1] in self._under_way else None

    def _leave(self, call: Call) -> None:
        with self._changed:
            self._under_way.remove(call)
            self._turns.leave(call)
            self._wakers.pop(call, None)
            if self._turns.first is not None:
                self._wakers[self._turns.first]()
            self._sleeping.discard(call)
            self._changed_at = time.monotonic()
            self._changed.notify_all()

    def _schema(self, call: Call, annotation: Any) -> Schema | None:
        with self._failing(call):
            return None if annotation is None else Schema(annotation)

    def _convert(self, call: Call, convert: Callable[[Any], Any], value: Any) -> Any:
        """Read or write the value of a typed step. A value that does not fit fails the run."""
        try:
            return convert(value)
        except ValueError as problem:
            raise self._fail(ValueError(f"the value of {call} does not fit its type: {problem}")) from None

    def _prepare(self, call: Call, function: object, schema: Schema | None) -> Any:
        """Return a step's stored value, or _NEW if its function should run now."""
        if not callable(function):
            if inspect.iscoroutine(function):
                function.close()
            raise self._fail(TypeError(f"{call} got {type(function).__name__}, not a function: write lambda: before the call"))
        value = self._read(call)
        if value is not _NEW:
            return self._convert(call, schema.read, value) if schema else value
        if reason := self._message.revoked_reason:
            raise self._fail(FairleadError(reason, f"{call} did not start, because the job was revoked"))
        if self._stopping.is_set():
            raise self._pause_until(0, "stopping", f"its worker stopped before {call}")
        if self._made_progress and self._leader_wants_slot():  # without progress, a job could lose its slot in every run
            raise self._pause_until(0, "give_way", f"gave way before {call}")
        return _NEW

    def _charge(self, call: Call, cost: float | None, used: Used | None) -> int | None:
        """Pay the declared cost of a new step and return it, or pause the job. A step without a cost asks the agent nothing."""
        if cost is None and used is None:
            return None
        with self._failing(call):
            if used is not None and not callable(used):
                raise TypeError(f"{call} got used={used!r}: pass a function that takes the step's result")
            declared = _step_cost(call, 0 if cost is None else cost)
            if self._store.charge(call.name, declared):
                return declared
        raise self._pause_until(0, "budget", f"waiting for the budget before {call}")

    def _finish(self, call: Call, value: Any, schema: Schema | None, paid: int | None, used: Used | None) -> Any:
        """Store a step's result with its real cost. The step is stored even if ``used`` fails, so that it does not run again."""
        try:
            cost = paid if used is None else _step_cost(call, used(value))
        except Exception as error:
            self._put(call, value, schema, paid)
            self._fail(error)
            raise
        return self._put(call, value, schema, cost)

    def _ask_for_signal(self, call: Call, timeout: Duration, annotation: Any) -> tuple[Any, float | None]:
        """Return the outcome of a wait and None, or else None and the time at which to ask again."""
        with self._changed:
            self._sleeping.discard(call)
        schema = self._schema(call, annotation)
        self._load(call)  # the store reads the decided waits with the steps
        with self._failing(call):
            with self._changed:
                seconds = self._timeouts[call] = _wait_timeout(call, timeout)
            answer = self._store.wait(call.name, seconds)
            if "value" not in answer:
                return None, None if answer.get("timed_out") else unix_time(answer["until"])
        try:
            return schema.read(answer["value"]) if schema else answer["value"], None
        except ValueError as problem:
            rejection = Reject(f"the value of {call} does not fit its type: {problem}; a stored signal cannot be replaced")
            with_cause(rejection, "invalid_payload")  # a newer worker may know the value
            raise self._fail(rejection) from None

    def _waking_time(self, call: Call, when: Waking) -> float:
        """Return the stored waking time of a sleep, and store it first if the sleep is new."""
        value = self._read(call)
        if value is _NEW:
            now = self._store.now()
            try:
                waking = when(now)
            except (OverflowError, TypeError, ValueError) as problem:
                raise self._refuse_sleep(call, f"is not valid: {problem}") from None
            if not -math.inf < waking <= now + MAX_DELAY:
                raise self._refuse_sleep(call, f"would last {waking - now:.0f} seconds, but the limit is ten years")
            value = self._put(call, written(datetime.fromtimestamp(max(waking, now), timezone.utc)))
        try:
            waking = unix_time(value)
        except ValueError:
            raise self._fail(ValueError(f"sleep {call.name!r} has the name of a stored step that is no sleep: rename it")) from None
        with self._changed:
            self._turns.expect(call, waking)
        return waking

    def _refuse_sleep(self, call: Call, problem: str) -> ValueError:
        """Return the error for a sleep's argument. The handler may catch it like a step's error, and use the name again."""
        error = ValueError(f"sleep {call.name!r} {problem}")
        with self._changed:
            self._used.discard(call)
            self._note_error(error)
        return error

    def _wait_until(self, call: Call, waking: float) -> None:
        with self._changed:
            while wait := self._time_to_wait(call, waking):
                self._changed.wait(wait)

    async def _wait_until_async(self, call: Call, waking: float) -> None:
        while wait := self._time_to_wait(call, waking, dropped=asyncio.CancelledError()):
            await self._next_change(wait)

    async def _next_change(self, timeout: float) -> None:
        self._task_change = self._task_change or asyncio.get_running_loop().create_future()
        await asyncio.wait([self._task_change], timeout=timeout)

    def _await_turn(self, call: Call, over_at: float) -> None:
        """Block a sleep or a wait that is over until those with earlier outcomes have returned."""
        self._refresh(call, over_at)
        is_first = threading.Condition(self._lock)
        with self._changed:
            self._hold(call, over_at, is_first.notify)
            while wait := self._time_to_turn(call):
                (self._changed if self._turns.first == call else is_first).wait(wait)

    async def _await_turn_async(self, call: Call, over_at: float) -> None:
        await self._refresh_async(call, over_at)
        is_first = asyncio.Event()
        self._hold(call, over_at, partial(asyncio.get_running_loop().call_soon_threadsafe, is_first.set))
        while True:
            while self._turns.first != call:  # that call also ends if the run does
                await is_first.wait()
                is_first.clear()
            for _ in range(SETTLE_ROUNDS):  # a busy loop may have spent the winner's head start on other tasks
                await asyncio.sleep(0)
            if not (wait := self._time_to_turn(call)):
                return
            await self._next_change(wait)

    def _await_rivals(self, call: Call) -> None:
        """Block a stored step until the sleeps and waits with earlier outcomes have returned."""
        if self._is_stale(call, now := self._store.now()):
            self._refresh(call, now)
        since = time.monotonic()
        while wait := self._time_to_turn(call, since):
            time.sleep(wait)

    async def _await_rivals_async(self, call: Call) -> None:
        await self._refresh_async(call, self._store.now())
        since = time.monotonic()
        while True:
            for _ in range(SETTLE_ROUNDS if self._has_branches() else 0):
                await asyncio.sleep(0)
            if not (wait := self._time_to_turn(call, since)):
                return
            await asyncio.sleep(wait)

    def _hold(self, call: Call, over_at: float, wake: Callable[[], object]) -> None:
        with self._changed:
            self._wakers[call] = wake
            self._sleeping.discard(call)
            self._turns.expect(call, over_at)
            self._turns.hold(call, time.monotonic())

    def _time_to_turn(self, call: Call, step_since: float | None = None) -> float:
        """Return the seconds after which a held call should ask again, or 0 if it may return. A step says since when it is held."""
        take = partial(self._turns.take, call) if step_since is None else partial(self._turns.take_step, call, step_since)
        with self._changed:
            wait = 0 if self._ended else take(time.monotonic(), branched=self._has_branches(), limit=self._time_to_spare())
            if wait and self._failure is not None:  # the earlier call can no longer begin
                raise self._failure
            if wait and self._pause is not None:
                raise self._paused(self._pause)
            return wait

    def _has_branches(self) -> bool:
        return self._branched or len(self._under_way) > 1

    def _is_stale(self, call: Call, over_at: float) -> bool:
        """Report whether a call's outcome is newer than the list of steps, and a rival may have come before it."""
        with self._changed:
            if self._turns.is_step(call):
                return bool(self._turns.undecided(call, over_at))
            if call.kind == "signal":
                return self._has_branches() and not self._turns.knows(call)
            return over_at > self._read_at and any(other.kind == "signal" for other in self._under_way)

    def _refresh(self, call: Call, over_at: float) -> None:
        with self._reading, self._failing(call):
            if self._is_stale(call, over_at) and not self._has_only_open_rivals(call, over_at):
                self._read_steps()

    def _has_only_open_rivals(self, call: Call, now: float) -> bool:
        """Ask whether a new step's rivals are all waits that are still open. In a long run, a list for each step would be quadratic."""
        with self._changed:
            timeouts = [(timer.name, self._timeouts.get(timer)) for timer in self._turns.undecided(call, now)]
            if not timeouts or not self._turns.is_cheaper_to_ask(len(timeouts)):
                return False
        return all(timeout is not None and "until" in self._store.wait(name, timeout) for name, timeout in timeouts)

    async def _refresh_async(self, call: Call, over_at: float) -> None:
        if self._is_stale(call, over_at):
            await asyncio.to_thread(self._refresh, call, over_at)
            self._wake_tasks()

    def _time_to_wait(self, call: Call, waking: float, dropped: BaseException | None = None) -> float:
        """Return the seconds after which a sleep or a wait should ask again, or 0 if it is over. Pause the job once no branch can go on.

        A sleep that the handler has left behind ends its branch, with ``dropped`` if that is given. It does not pause the job.
        """
        with self._changed:
            kind, reason = ("signal", f"waiting for the {call}") if call.kind == "signal" else ("sleep", f"sleeping in {call}")
            left = self._store.time_until(waking)
            if call not in self._sleeping:
                if left <= 0:
                    return 0
                self._sleeping.add(call)
                self._changed_at = time.monotonic()
            if self._failure is not None:
                raise self._failure
            if self._pause is None:
                if self._ended:
                    raise dropped or Paused(left, reason)
                if call.kind == "signal" and self._turns.knows(call):
                    return 0
                if len(self._sleeping) < len(self._under_way):
                    return left
                if (wait := min(left, self._grace_left())) > 0:
                    return wait
            raise self._pause_until(waking, kind, reason)

    def _grace_left(self) -> float:
        """Return how much longer an idle run waits for another step. The wait ends well before the job's timeout."""
        return min(self._changed_at + (BRANCH_GRACE if self._branched else LONE_GRACE) - time.monotonic(), self._time_to_spare())

    def _time_to_spare(self) -> float:
        """Return how long the run can wait for another branch without risking its timeout."""
        limit = self._message.timeout_at
        return limit.timestamp() - time.time() - BRANCH_GRACE if limit else math.inf

    def _read(self, call: Call) -> Any:
        return self._load(call).pop(call.name, _NEW)

    def _load(self, call: Call) -> dict[str, Any]:
        with self._reading, self._failing(call):
            if self._stored is None:
                self._stored = {step["name"]: step["value"] for step in self._read_steps() if not step.get("signal")}
            return self._stored

    def _read_steps(self) -> list[dict[str, Any]]:
        """Read the job's steps, and wake the waits that now have an outcome. The caller holds ``_reading``."""
        self._read_at = self._store.now()
        steps = self._store.read()
        with self._changed:
            self._turns.learn(steps)
            self._changed.notify_all()
        return steps

    def _put(self, call: Call, value: Any, schema: Schema | None = None, cost: int | None = None) -> Any:
        with self._failing(call):
            if schema:
                text = self._convert(call, partial(schema.write_result, name=f"{call} of {self._message!r}", reject_loss=True), value)
            else:
                # Bytes would come back as a str, and only if they happened to be UTF-8.
                text = encode(f"the value of {call}", value, sys.maxsize, bytes_as_text=False)
            if (size := len(text.encode())) > MAX_VALUE:
                raise Reject(f"the value of {call} has {size} bytes as JSON, but the limit is {MAX_VALUE}: store it elsewhere")
            with self._changed:
                self._turns.add_step(call, self._store.now())
            stored = self._store.put(call.name, text, cost)
        self._made_progress = True
        return self._convert(call, schema.read, stored) if schema else stored

    @contextmanager
    def _running(self, call: Call) -> Iterator[None]:
        """Surround a step's function, to notice nested steps and its error."""
        self._worked = True
        token = _current.set((self, call))
        delivery = running.set(self._message._running)  # a thread that the handler has started lacks its context
        try:
            yield
        except Exception as error:
            self._note_error(error)
            raise
        finally:
            running.reset(delivery)
            _current.reset(token)

    def _note_error(self, error: Exception) -> None:
        """Remember an error that the handler may catch, so that a pause cannot hide it."""
        with self._changed:
            self._errors.append(error)
            if (self._pause is not None or self._sleeping) and self._error_beside_pause is None:
                self._error_beside_pause = error

    @contextmanager
    def _failing(self, call: Call) -> Iterator[None]:
        """Have any exception fail the run, even if the handler catches it."""
        try:
            yield
        except FairleadError as error:
            text = f"{call}: {error.message}"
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
        """Record a pause. The shortest counts, but a sleep beside a wait counts as a wait, so that the signal still wakes the job."""
        pause = _Pause(waking, kind, reason)
        with self._changed:
            first, second = sorted([self._pause or pause, pause])
            self._pause = first._replace(kind="signal") if (first.kind, second.kind) == ("sleep", "signal") else first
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


def _step_cost(call: Call, cost: object) -> int:
    try:
        return whole_cost(cost)
    except ValueError as problem:
        raise ValueError(f"{call} has the invalid {problem}") from None


def _wait_timeout(call: Call, timeout: Duration) -> float:
    with suppress(OverflowError, TypeError, ValueError):
        if (length := seconds(timeout)) <= MAX_DELAY:
            return max(0, length)
    raise ValueError(f"the wait for the {call} has the timeout {timeout!r}: use seconds, a timedelta or text such as '3d', up to ten years")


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
    if outcome is None:
        steps.warn_of_skipped_step()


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
