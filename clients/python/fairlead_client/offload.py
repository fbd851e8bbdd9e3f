"""The threads in which async handlers run ``asyncio.to_thread``.

asyncio's own executor has a few threads for everybody, and the process cannot exit before they do. A call that hangs would keep its
thread from all later jobs, and nobody would notice: cancelling its task succeeds. So each job gets threads of its own.
"""

from __future__ import annotations

import asyncio
import atexit
import os
import queue
import threading
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from typing import Any, Callable

IDLE = 60.0  # seconds after which a thread without work ends


class _Call(Future):  # type: ignore[type-arg] # Future is not generic at run time in every supported version
    """One call in a thread."""

    def __init__(self, function: Callable[[], Any]) -> None:
        super().__init__()
        self._function = function
        self.given_up = False  # its task no longer waits for it

    def cancel(self) -> bool:
        self.given_up = True
        return super().cancel()

    def run(self) -> None:
        if self.set_running_or_notify_cancel():
            try:
                self.set_result(self._function())
            except BaseException as raised:
                self.set_exception(raised)


class Offloads:
    """The calls of one job. As many run at once as asyncio would run for a whole loop."""

    def __init__(self) -> None:
        self._lock = threading.Lock()  # guards what follows
        self._waiting: deque[_Call] = deque()
        self._threads = 0
        self._unfinished: set[Future[Any]] = set()

    def submit(self, function: Callable[[], Any]) -> _Call:
        call = _Call(function)
        self._unfinished.add(call)
        _unfinished.add(call)
        call.add_done_callback(self._unfinished.discard)
        call.add_done_callback(_forget)
        with self._lock:
            self._waiting.append(call)
            if self._threads < min(32, (os.cpu_count() or 1) + 4):
                _in_thread(self._drain)
                self._threads += 1
        return call

    def _drain(self) -> None:
        while True:
            with self._lock:
                if not self._waiting:
                    self._threads -= 1
                    return
                call = self._waiting.popleft()
            call.run()

    def running(self) -> bool:
        """Report whether a call of the job has not ended."""
        return bool(self._unfinished)


current: ContextVar[Offloads | None] = ContextVar("fairlead_offloads", default=None)
"""The job whose task is running."""


class Executor(ThreadPoolExecutor):
    """A loop's default executor that leaves the calls of jobs to their own threads."""

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        job = current.get()
        return super().submit(function, *args, **kwargs) if job is None else job.submit(partial(function, *args, **kwargs))


def install(loop: asyncio.AbstractEventLoop) -> None:
    """Give a program's loop the executor, unless the program has chosen one, or may have."""
    chosen = getattr(loop, "_default_executor", "unknown")
    if chosen is None or getattr(chosen, "_thread_name_prefix", "") == "asyncio":
        loop.set_default_executor(Executor())


_unfinished: set[_Call] = set()
_idle: list[queue.SimpleQueue[Callable[[], None]]] = []  # the inboxes of threads without work


def _in_thread(work: Callable[[], None]) -> None:
    """Run work at once. Threads are reused, because libraries keep connections in them."""
    try:
        inbox = _idle.pop()
    except IndexError:
        inbox = queue.SimpleQueue()
        threading.Thread(target=_serve, args=[inbox], name="handler-offload", daemon=True).start()
    inbox.put(work)


def _serve(inbox: queue.SimpleQueue[Callable[[], None]]) -> None:
    while True:
        try:
            inbox.get(timeout=IDLE)()
            _idle.append(inbox)
        except queue.Empty:
            with suppress(ValueError):  # it has just been taken
                return _idle.remove(inbox)


def _forget(call: Any) -> None:
    _unfinished.discard(call)


def _forked() -> None:
    _idle.clear()
    _unfinished.clear()


os.register_at_fork(after_in_child=_forked)
atexit.register(lambda: wait([call for call in _unfinished.copy() if not call.given_up]))  # such as one that a handler never awaited
