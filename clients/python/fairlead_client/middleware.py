"""Middleware: context managers that a worker enters around each job."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AsyncExitStack, ExitStack
from typing import Any, AsyncContextManager, Callable, ContextManager, Union

from .messages import Message

Middleware = Callable[[Any], Union[ContextManager[object], AsyncContextManager[object]]]
"""Takes a job's message, and returns a context manager. An asynchronous one needs a handler that is ``async def``."""


def around(middleware: Sequence[Middleware], handler: Callable[[Any], Any]) -> Callable[[Message], None]:
    """Return a plain handler inside its middleware, the first outermost."""

    def wrapped(message: Message) -> None:
        with ExitStack() as stack:
            for make in middleware:
                stack.enter_context(_synchronous(make, make(message)))
            handler(message)

    return wrapped if middleware else handler


def around_async(middleware: Sequence[Middleware], handler: Callable[[Any], Any]) -> Callable[[Message], Any]:
    """The same for a handler that is ``async def``."""

    async def wrapped(message: Message) -> None:
        async with AsyncExitStack() as stack:
            for make in middleware:
                manager = make(message)
                if isinstance(manager, AsyncContextManager):
                    await stack.enter_async_context(manager)
                else:
                    stack.enter_context(_synchronous(make, manager))
            await handler(message)

    return wrapped if middleware else handler


def _synchronous(make: Middleware, manager: object) -> ContextManager[object]:
    if isinstance(manager, ContextManager):
        return manager
    advice = "make the handler an async def" if isinstance(manager, AsyncContextManager) else "decorate it with contextlib.contextmanager"
    raise TypeError(f"the middleware {make!r} returned {type(manager).__name__}, which a with statement cannot enter: {advice}")
