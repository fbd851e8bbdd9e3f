"""The threads in which async handlers run ``asyncio.to_thread``.

A loop has as many threads as asyncio would give it, because programs rely on that limit to bound their connections. But in asyncio's own
executor a call that hangs keeps its thread from all later jobs, and the process cannot exit before it ends. Nobody would notice, because
cancelling its task succeeds. Here such a call is written off: its thread no longer counts, and another takes its place.
"""

from __future__ import annotations

import asyncio
import atexit
import os
import threading
from collections import deque
from concurrent import futures
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import ContextVar
from functools import partial
from typing import Any, Callable

IDLE = 60.0  # seconds after which a thread without work ends
HUNG = 60.0  # seconds after the end of its job at which a call that nobody waits for is written off


class _Call(Future):  # type: ignore[type-arg] # Future is not generic at run time in every supported version
    """One call in a thread."""

    def __init__(self, function: Callable[[], Any], pool: _Pool) -> None:
        super().__init__()
        self._function = function
        self.pool = pool
        self.given_up = False  # its task no longer waits for it
        self.thread: int | None = None  # once it has begun

    def cancel(self) -> bool:
        self.given_up = True
        return super().cancel()

    def run(self) -> None:
        if self.set_running_or_notify_cancel():
            self.thread = threading.get_ident()
            try:
                self.set_result(self._function())
            except BaseException as raised:
                self.set_exception(raised)


class _Pool:
    """Runs calls in order in a limited number of threads. Threads are reused, because libraries keep connections in them."""

    def __init__(self, limit: int) -> None:
        self._limit = limit
        self._changed = threading.Condition()  # guards what follows
        self._waiting: deque[_Call] = deque()
        self._running: set[_Call] = set()  # without those that are written off
        self._threads = 0  # idle ones, and those of _running
        self._closed = False

    def submit(self, call: _Call) -> None:
        with self._changed:
            if self._closed:
                raise RuntimeError("cannot schedule new futures after shutdown")
            self._waiting.append(call)
            self._changed.notify()
            self._grow_locked()

    def write_off(self, call: _Call) -> None:
        """Stop counting the thread of a running call. That thread ends with the call."""
        with self._changed:
            if call in self._running:
                self._running.remove(call)
                self._threads -= 1
                self._grow_locked()

    def close(self) -> None:
        """Accept no more calls. The threads end once none is waiting."""
        with self._changed:
            self._closed = True
            self._changed.notify_all()

    def _grow_locked(self) -> None:
        if self._threads < min(self._limit, len(self._running) + len(self._waiting)):
            threading.Thread(target=self._serve, name="handler-offload", daemon=True).start()
            self._threads += 1

    def _serve(self) -> None:
        while call := self._next():
            call.run()
            with self._changed:
                if call not in self._running:
                    return
                self._running.remove(call)
            del call  # an idle thread keeps no result

    def _next(self) -> _Call | None:
        with self._changed:
            self._changed.wait_for(lambda: self._waiting or self._closed, IDLE)
            if not self._waiting:
                self._threads -= 1
                return None
            call = self._waiting.popleft()
            self._running.add(call)
            return call


class Offloads:
    """The unfinished calls of one job."""

    def __init__(self) -> None:
        self.calls: set[_Call] = set()

    def add(self, call: _Call) -> None:
        for calls in (self.calls, _unfinished):
            calls.add(call)
            call.add_done_callback(calls.discard)

    def running(self) -> bool:
        """Report whether a call of the job has not ended."""
        return bool(self.calls)

    def write_off(self) -> None:
        """Let other jobs have the threads of the calls that nobody waits for."""
        for call in self.calls.copy():
            if call.given_up:
                call.pool.write_off(call)


current: ContextVar[Offloads | None] = ContextVar("fairlead_offloads", default=None)
"""The job whose task is running."""


class Executor(ThreadPoolExecutor):
    """A loop's default executor, which asyncio requires to be a ThreadPoolExecutor. It takes only its limit from that class."""

    def __init__(self) -> None:
        super().__init__()
        self._pool = _Pool(self._max_workers)
        self._others = Offloads()  # the calls from outside jobs

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        call = _Call(partial(function, *args, **kwargs), self._pool)
        self._pool.submit(call)
        (current.get() or self._others).add(call)
        return call

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Wait, if asked to, only for calls from outside jobs. Those of jobs may hang."""
        self._pool.close()
        calls = [call for call in self._others.calls.copy() if not (cancel_futures and call.cancel())]
        if wait:
            futures.wait(calls)


def install(loop: asyncio.AbstractEventLoop) -> None:
    """Give a program's loop the executor, unless the program has chosen one, or may have."""
    chosen = getattr(loop, "_default_executor", "unknown")
    if chosen is None or getattr(chosen, "_thread_name_prefix", "") == "asyncio":
        loop.set_default_executor(Executor())


_unfinished: set[_Call] = set()

os.register_at_fork(after_in_child=_unfinished.clear)
atexit.register(lambda: futures.wait([call for call in _unfinished.copy() if not call.given_up]))  # such as one that a handler never awaited
