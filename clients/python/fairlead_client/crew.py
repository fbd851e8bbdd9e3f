"""Who runs the handler: threads, or tasks of an event loop."""

from __future__ import annotations

import asyncio
import inspect
import queue
import signal
import threading
import time
from contextlib import nullcontext, suppress
from contextvars import Context
from functools import partial
from typing import Any, Callable, Coroutine, Dict, List, Optional, Tuple

from . import failure_log, offload, sentry, stacks, steps
from .held import Delivery, Listener
from .messages import AsyncMessage, Message
from .outages import running
from .outcome import settlement
from .settling import Settlement

# A job that has waited behind busy handlers for this many seconds, and this share of its time limit, is fetched again with a fresh limit.
STALE_AFTER = 1.0
STALE_SHARE = 0.1

THREAD_POLL = 0.05  # seconds between looks at the threads that a revoked task has left


class Crew:
    """The messages in the hands of a worker's handlers. Each ends in exactly one call of the listener's ``ended``."""

    def __init__(self, handler: Callable[[Any], Any]) -> None:
        self._handler = handler
        self._messages: Dict[str, Message] = {}
        self._listener: Listener
        self._socket = ""
        self._stopping = threading.Event()
        self._scopes = sentry.job_scopes()
        self._open_steps: Optional[Callable[[Message], steps.Steps]] = None

    def enable_steps(self, socket: str, stopping: threading.Event) -> None:
        """Let handlers store steps at the agent on this socket, and pause them once ``stopping`` is set. Call it before ``start``."""
        self._socket, self._stopping = socket, stopping
        self._open_steps = partial(steps.at_agent, socket, stopping)

    def start(self, listener: Listener) -> None:
        self._listener = listener

    def begin(self, deliveries: List[Delivery], received: float) -> None:
        messages = [self._message(data, delivery) for delivery, data in deliveries]
        for message in messages:
            message._on_progress = self._listener.progress
            message._open_steps = self._open_steps
            message._running.start(self._socket, self._stopping.is_set)
            self._messages[message.token] = message
        self._dispatch(messages, received)

    def revoke(self, token: str, reason: str) -> None:
        message = self._messages.get(token)
        if message is not None:
            message.revoked_reason = reason
            message._running.over = True
            self._interrupt(message)

    def report(self, delivery: Dict[str, Any], reason: str) -> None:
        message = self._messages.get(delivery["token"]) or Message(b"", delivery)
        context = message._context or Context()
        context.copy().run(failure_log.report_revocation, message, reason)

    def revoke_all(self, reason: str) -> None:
        for token in list(self._messages):
            self.revoke(token, reason)

    def locate(self, token: str) -> None:
        if message := self._messages.get(token):
            stacks.report(message, self._stack(token))

    def probe(self) -> None:
        self._listener.alive()

    def end(self) -> None:
        pass

    def _message(self, data: bytes, delivery: Dict[str, Any]) -> Message:
        return Message(data, delivery)

    def _dispatch(self, messages: List[Message], received: float) -> None:
        raise NotImplementedError

    def _interrupt(self, message: Message) -> None:
        message.revoked.set()

    def _stack(self, token: str) -> str:
        """Return the stack of a running handler, or "" if it is unknown. Any thread may ask."""
        return ""

    def _finish(self, result: Settlement) -> None:
        self._messages.pop(result["token"])._running.over = True
        self._listener.ended(result)


def skipped(message: Message, received: float) -> Optional[Settlement]:
    """Return the settlement of a job that should not start any more, or None."""
    if message.revoked_reason:
        return {"token": message.token, "result": "nack", "reason": f"revoked: {message.revoked_reason}"}
    if message.timeout_at and time.time() - received > max(STALE_AFTER, STALE_SHARE * (message.timeout_at.timestamp() - received)):
        return {"token": message.token, "result": "snooze", "delay": "1ms", "cost": 0, "reason": "its worker was busy"}
    return None


def checked(handler: Callable[[Any], Any], message: Message) -> None:
    """Call a plain function, and raise if that has not run its body."""
    if inspect.isawaitable(handler(message)):
        raise TypeError("the handler returned an awaitable that is never awaited: make the handler an async def")
    if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError("the handler is a generator, so its body never runs: remove the yield")


def call(handler: Callable[[Any], Any], message: Message, scopes: sentry.Scopes = nullcontext) -> Settlement:
    """Run a plain function in a new context, and return its settlement whatever it does."""
    message._context = Context()
    try:
        return message._context.run(_call, handler, message, scopes)
    finally:
        message._running.over, message._context = True, None


def _call(handler: Callable[[Any], Any], message: Message, scopes: sentry.Scopes) -> Settlement:
    """Settle within the context, where an error tracker finds the job's user."""
    running.set(message._running)
    with scopes():
        try:
            handler(message)
        except BaseException as raised:
            return settlement(message, raised)
        return settlement(message, None)


class Threads(Crew):
    """Run a plain function, each message in a thread."""

    def __init__(self, handler: Callable[[Any], Any], size: int) -> None:
        super().__init__(handler)
        self._size = size
        self._given: queue.SimpleQueue[Optional[Tuple[Message, float]]] = queue.SimpleQueue()
        self._threads: Dict[str, int] = {}  # of the running handlers, by token

    def start(self, listener: Listener) -> None:
        super().start(listener)
        for n in range(self._size):
            # Daemons: a second Ctrl-C ends the process without them, and the agent gives their messages to others.
            threading.Thread(target=self._work, name=f"handler-{n}", daemon=True).start()

    def end(self) -> None:
        for _ in range(self._size):
            self._given.put(None)

    def _dispatch(self, messages: List[Message], received: float) -> None:
        for message in messages:
            self._given.put((message, received))

    def _work(self) -> None:
        while given := self._given.get():
            self._finish(skipped(*given) or self._run(given[0]))
            del given  # an idle thread keeps no payload

    def _run(self, message: Message) -> Settlement:
        self._threads[message.token] = threading.get_ident()
        result = call(self._handler, message, self._scopes)
        del self._threads[message.token]
        return result

    def _stack(self, token: str) -> str:
        return stacks.of_thread(self._threads.get(token))


class Tasks(Crew):
    """Run an ``async def``, each message in a task of the loop in which this is made.

    A task is cancelled at its time limit, or ``cancel_grace`` seconds after its job was cancelled.
    """

    def __init__(self, handler: Callable[[Any], Any], cancel_grace: float) -> None:
        super().__init__(handler)
        self._cancel_grace = cancel_grace
        self._loop = asyncio.get_running_loop()
        offload.install(self._loop)
        self._ended = False
        self._tasks: Dict[str, asyncio.Task[None]] = {}  # the loop itself would forget them
        self._offloads: Dict[str, offload.Offloads] = {}  # of the tasks that have begun
        self._thread = threading.get_ident()

    def end(self) -> None:
        self._ended = True

    def probe(self) -> None:
        self._in_loop(self._listener.alive)

    def _in_loop(self, function: Callable[..., None], *arguments: Any) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(function, *arguments)

    def _message(self, data: bytes, delivery: Dict[str, Any]) -> Message:
        return AsyncMessage(data, delivery)

    def _dispatch(self, messages: List[Message], received: float) -> None:
        self._in_loop(self._begin, messages, received)

    def _interrupt(self, message: Message) -> None:
        self._in_loop(self._cancel, message)

    def _stack(self, token: str) -> str:
        task, offloads = self._tasks.get(token), self._offloads.get(token)
        if task is None or offloads is None:
            return ""
        if getattr(task.get_coro(), "cr_running", False):  # it blocks the loop
            return stacks.of_thread(self._thread)
        return stacks.of_coroutine(task.get_coro()) + "".join(stacks.of_thread(call.thread) for call in offloads.calls.copy())

    def _cancel(self, message: Message) -> None:
        message.revoked.set()
        if message.revoked_reason == "timeout":
            self._cancel_task(message.token)
        elif message.revoked_reason == "cancelled":
            self._loop.call_later(self._cancel_grace, self._cancel_task, message.token)

    def _cancel_task(self, token: str) -> None:
        if token in self._tasks:
            self._tasks[token].cancel()

    def _begin(self, messages: List[Message], received: float) -> None:
        for message in messages:
            # In a copy of this context, all jobs would share the objects that it holds, such as Sentry's scope.
            context = message._context = Context()
            work = self._work(message, received)
            if self._loop.get_task_factory() is None:  # a factory may not take a context
                task = self._loop.create_task(work, context=context)
            else:
                task = context.run(self._create_task, work)
            self._tasks[message.token] = task
            task.add_done_callback(partial(self._done, message))

    def _create_task(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        return self._loop.create_task(work)

    def _done(self, message: Message, _: object) -> None:
        del self._tasks[message.token]
        message._context = None
        self._offloads.pop(message.token, None)
        if message.token in self._messages:  # the task was cancelled before its first step
            self._finish(settlement(message, asyncio.CancelledError()))

    async def _work(self, message: Message, received: float) -> None:
        """Settle within the task: the next one may block the loop before any callback runs."""
        if result := skipped(message, received):
            return self._finish(result)
        offloads = self._offloads[message.token] = offload.Offloads()
        offload.current.set(offloads)
        running.set(message._running)
        with self._scopes():
            try:
                await self._handler(message)
            except BaseException as raised:
                result = settlement(message, raised)
                if isinstance(raised, KeyboardInterrupt) and _ctrl_c_raises():
                    self._finish(result)
                    raise
            else:
                result = settlement(message, None)
        while message.revoked_reason and offloads.running():  # the job still runs: it keeps its slot, and may be abandoned
            offloads.write_off()
            try:
                await asyncio.sleep(THREAD_POLL)
            except asyncio.CancelledError:
                if self._ended:
                    break
        if offloads.running():
            self._loop.call_later(offload.HUNG, offloads.write_off)
        self._finish(result)


def _ctrl_c_raises() -> bool:
    """Report whether a KeyboardInterrupt in this thread may be meant for the whole process."""
    return threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGINT) is signal.default_int_handler
