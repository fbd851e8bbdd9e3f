"""Workers: a capsule, the function that handles its messages, and how many at once."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
import time
from contextlib import contextmanager
from functools import partial, update_wrapper
from typing import Any, Awaitable, Callable, Iterator, List, Mapping, Optional, Sequence, Union, overload

from . import engine, kinds, offload, orm, steps
from .connection import configured
from .crew import Crew, Tasks, Threads, checked
from .definitions import index_by_kind
from .driver import Driver
from .errors import Duration, seconds
from .held import Settings
from .messages import AsyncMessage, Message
from .middleware import Middleware, around, around_async
from .pool import Processes
from .prefetch import check_prefetch

ECHO = 0.5
"""Seconds in which another signal is the same request to stop: a terminal signals the whole group, and a launcher forwards it too."""

LEFTOVER = 2.0
"""Seconds that tasks have to end once their loop is being closed."""

KILL_SHARE = 0.2
"""The share of abandon_after that a process of the pool has to clean up."""

MIN_CANCEL_GRACE = 3.0
"""The least seconds that the task or process of a cancelled job has to end by itself."""

Handler = Union[Callable[[Message], object], Callable[[AsyncMessage], Awaitable[object]]]
Handlers = Union[Handler, Mapping[str, Handler], Sequence[Handler]]
"""One handler for all jobs, one for each kind, or a list of the handlers of job definitions."""


class Worker:
    """A function that handles the messages of a capsule. Calling it calls the function; :func:`run` has it work.

    ``handler`` may be a dictionary with a function for each kind of job, where ``""`` stands for jobs without a kind. A job of another
    kind fails its attempt. The functions are either all plain or all ``async def``.

    ``concurrency`` messages are handled at once: in threads, or in tasks when the function is ``async def``. ``lease``
    is how long the agent waits for a sign of life of each, by default what the capsule says. ``socket`` is the agent's
    address, by default that in ``FAIRLEAD_SOCKET``.

    ``processes=True`` runs a plain function in forked processes, for CPU-bound work. A handler that still runs ``abandon_after``
    past its job's time limit is abandoned. Leases are extended by a helper process; with ``helper=False``, by threads of this one.

    Each of ``middleware`` takes the message and returns a context manager, which is entered around the handler, the first outermost.

    ``prefetch`` lets the worker hold up to so many further jobs for each handler, so that a free handler need not wait for the agent. It
    does so only during a backlog of short jobs, and only if the agent invites it. A job's running time then includes its wait in the
    worker, and a pause or a cancel can come too late for a waiting job.
    """

    def __init__(
        self,
        capsule: str,
        handler: Handlers,
        *,
        concurrency: int = 10,
        lease: Optional[Duration] = None,
        socket: Optional[str] = None,
        processes: bool = False,
        abandon_after: Duration = 5,
        helper: bool = True,
        middleware: Sequence[Middleware] = (),
        prefetch: int = 0,
    ) -> None:
        if concurrency < 1:
            raise ValueError(f"concurrency {concurrency}: use 1 or more")
        check_prefetch("prefetch", prefetch)
        if isinstance(handler, Sequence):
            handler = index_by_kind(handler)
        if isinstance(handler, Mapping):
            handler = kinds.by_kind({kind: _function_of(one) for kind, one in handler.items()})
        update_wrapper(self, handler)  # first: it copies the attributes of a handler that is a Worker itself
        self.capsule = capsule
        self.handler: Callable[[Any], Any] = _function_of(handler)
        self.concurrency = concurrency
        self.lease = None if lease is None else seconds(lease)
        self.socket = socket
        self.processes = processes
        self.abandon_after = seconds(abandon_after)
        self.helper = helper
        self.middleware = list(middleware)
        self.prefetch = prefetch
        if not self.abandon_after >= 0:
            raise ValueError(f"abandon_after {abandon_after!r}: use 0 seconds or more")
        if processes and self.is_async:
            raise ValueError("processes=True needs a plain function, not an async def")

    def __call__(self, message: Message) -> Any:
        return self.handler(message)

    @property
    def is_async(self) -> bool:
        return kinds.is_async(self.handler)

    def _cancel_grace(self) -> float:
        """Return the seconds after which a cancelled job is interrupted, or 0 for threads, which cannot be."""
        return max(self.abandon_after, MIN_CANCEL_GRACE) if self.is_async or self.processes else 0

    def _crew(self) -> Crew:
        cancel_grace = self._cancel_grace()
        if self.is_async:
            return Tasks(orm.guarded_async(around_async(self.middleware, partial(steps.run_handler_async, self.handler))), cancel_grace)
        handler = orm.guarded(around(self.middleware, partial(steps.run_handler, partial(checked, self.handler))))
        if self.processes:
            return Processes(handler, self.concurrency, {"timeout": KILL_SHARE * self.abandon_after, "cancelled": cancel_grace})
        return Threads(handler, self.concurrency)

    def _driver(self, stop: threading.Event) -> Driver:
        path = configured(self.socket)
        settings = Settings(self.capsule, self.concurrency, self.lease, path, self.abandon_after, engine.HANG_UP, engine.FLUSH)
        settings = settings._replace(cancel_grace=self._cancel_grace(), prefetch=self.prefetch)
        return Driver(settings, self._crew(), stop, helper=self.helper)


def _function_of(handler: Any) -> Callable[[Any], Any]:
    """Return the function of a handler that is a Worker itself, and any other handler as it is."""
    function: Callable[[Any], Any] = handler.handler if isinstance(handler, Worker) else handler
    return function


@overload
def work(
    capsule: str,
    *,
    concurrency: int = ...,
    lease: Optional[Duration] = ...,
    socket: Optional[str] = ...,
    processes: bool = ...,
    abandon_after: Duration = ...,
    helper: bool = ...,
    middleware: Sequence[Middleware] = ...,
    prefetch: int = ...,
) -> Callable[[Handler], Worker]: ...


@overload
def work(
    capsule: str,
    handlers: Handlers,
    *,
    concurrency: int = ...,
    lease: Optional[Duration] = ...,
    socket: Optional[str] = ...,
    processes: bool = ...,
    abandon_after: Duration = ...,
    helper: bool = ...,
    middleware: Sequence[Middleware] = ...,
    prefetch: int = ...,
) -> Worker: ...


def work(
    capsule: str,
    handlers: Optional[Handlers] = None,
    *,
    concurrency: int = 10,
    lease: Optional[Duration] = None,
    socket: Optional[str] = None,
    processes: bool = False,
    abandon_after: Duration = 5,
    helper: bool = True,
    middleware: Sequence[Middleware] = (),
    prefetch: int = 0,
) -> Union[Worker, Callable[[Handler], Worker]]:
    """Make the decorated function a :class:`Worker`. In the script that is run, it starts to work here and now.

    It works until SIGTERM or Ctrl-C, so it stands at the end of the script. In a module that is imported nothing starts:
    give the function to :func:`run`, or call it in a test.

    With ``handlers``, such as a dictionary with a function for each kind, this is no decorator: it works at once, in any module.
    """

    def make(handler: Handlers, start: bool) -> Worker:
        worker = Worker(
            capsule, handler, concurrency=concurrency, lease=lease, socket=socket, processes=processes, abandon_after=abandon_after,
            helper=helper, middleware=middleware, prefetch=prefetch,
        )  # fmt: skip
        if start and not _terminated:
            run(worker)
        return worker

    def decorate(handler: Handler) -> Worker:
        return make(handler, getattr(handler, "__module__", None) == "__main__")

    return decorate if handlers is None else make(handlers, True)


def run(*workers: Worker, stop: Optional[threading.Event] = None) -> None:
    """Have the workers work side by side until SIGTERM, Ctrl-C, or until ``stop`` is set.

    Then they take nothing more, finish and settle what runs, and run returns. A second Ctrl-C ends it at once.
    Signals are heard in the main thread only; elsewhere set ``stop``. Raises :class:`FairleadError` when an agent refuses
    to serve a worker, for instance because it has no such capsule, and with the code ``abandoned`` when abandoned handlers fill
    half of a worker's slots.
    """
    stop = stop or threading.Event()
    if asyncio._get_running_loop() is not None:
        raise RuntimeError("run() cannot be called from a running event loop: await run_async() instead")
    loop = asyncio.new_event_loop()
    loop.set_default_executor(offload.Executor())
    with _signals(stop):
        try:
            asyncio.set_event_loop(loop)
            loop.run_until_complete(run_async(*workers, stop=stop))
        finally:
            stop.set()
            _close(loop)


def _close(loop: asyncio.AbstractEventLoop) -> None:
    """Close the loop as asyncio.run does, but without waiting for ever for a handler that swallows its cancellation."""
    try:
        if tasks := asyncio.all_tasks(loop):
            for task in tasks:
                task.cancel()
            loop.run_until_complete(asyncio.wait(tasks, timeout=LEFTOVER))
        loop.run_until_complete(loop.shutdown_asyncgens())
    finally:
        asyncio.set_event_loop(None)
        loop.close()


async def run_async(*workers: Worker, stop: Optional[threading.Event] = None) -> None:
    """The same inside of an event loop, which keeps its own signals. Cancel it, or set ``stop``, to have the workers finish.

    Cancelled again, or after ``stop``, it ends at once, and the agent gives what still runs to others.
    """
    stop = stop or threading.Event()
    drivers = [worker._driver(stop) for worker in workers]
    ended = asyncio.gather(*(_driven(driver) for driver in drivers))
    try:
        problems = await asyncio.shield(ended)
    except asyncio.CancelledError:
        if not stop.is_set():
            stop.set()
            await ended
        raise
    finally:
        for driver in drivers:
            driver.close()
    for problem in problems:
        if problem is not None:
            raise problem


def _driven(driver: Driver) -> asyncio.Future[Optional[Exception]]:
    """Run the driver in a thread, and return what it raises. The loop's executor would keep the process from ending at once."""
    loop = asyncio.get_running_loop()
    end: asyncio.Future[Optional[Exception]] = loop.create_future()

    def tell(problem: Optional[Exception]) -> None:
        if not end.done():
            end.set_result(problem)

    def drive() -> None:
        problem: Optional[Exception] = None
        try:
            driver.run()
        except Exception as raised:
            problem = raised
        if not loop.is_closed():
            loop.call_soon_threadsafe(tell, problem)

    threading.Thread(target=drive, daemon=True).start()
    return end


_terminated = False
_replaced: List[Any] = []  # what SIGTERM does without run

# A process that a handler forks, as multiprocessing does, gets that back: else terminate() would not end it.
os.register_at_fork(after_in_child=lambda: [signal.signal(signal.SIGTERM, handler) for handler in _replaced])


@contextmanager
def _signals(stop: threading.Event) -> Iterator[None]:
    """Set stop at SIGTERM and Ctrl-C. A second Ctrl-C, if it is no echo of the first, does what it did before."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    def told(number: int, _: Any) -> None:
        global _terminated
        _terminated = _terminated or number == signal.SIGTERM
        if number == signal.SIGINT:
            interrupts.append(time.monotonic())
            if interrupts[-1] - interrupts[0] > ECHO:
                signal.signal(number, before[signal.SIGINT])
                signal.raise_signal(number)
        if not heard:  # setting an event is not for a signal that interrupts just that
            heard.append(number)
            stop.set()

    heard: List[int] = []
    interrupts: List[float] = []
    before = {number: signal.signal(number, told) or signal.SIG_DFL for number in (signal.SIGTERM, signal.SIGINT)}
    _replaced.append(before[signal.SIGTERM])
    try:
        yield
    finally:
        _replaced.clear()
        for number, handler in before.items():
            signal.signal(number, handler)
