"""One handler for each kind of job."""

from __future__ import annotations

import inspect
from collections.abc import Mapping
from typing import Any, Callable

from .errors import FairleadError
from .messages import Message
from .outcome import with_cause

Function = Callable[[Any], Any]


def is_async(handler: object) -> bool:
    """Report whether a function, or an object that can be called, is ``async def``."""
    return inspect.iscoroutinefunction(handler) or callable(handler) and inspect.iscoroutinefunction(handler.__call__)


def by_kind(handlers: Mapping[str, Function]) -> Function:
    """Return one handler that calls the handler for each job's kind. It is ``async def`` if they are.

    A job of an unknown kind fails its attempt. It is not rejected, because during a rolling deploy a newer worker may know the kind.
    """
    table = dict(handlers)
    _check(table)

    def find(message: Message) -> Function:
        if message.kind in table:
            return table[message.kind]
        which = f'the kind "{message.kind}"' if message.kind else "jobs without a kind"
        raise with_cause(FairleadError("unknown_kind", f"no handler for {which}"), "unknown_kind")

    def dispatch(message: Message) -> Any:
        return find(message)(message)

    async def dispatch_async(message: Message) -> Any:
        return await find(message)(message)

    return dispatch_async if any(map(is_async, table.values())) else dispatch


def _check(table: dict[str, Function]) -> None:
    if not table:
        raise ValueError("the dictionary of handlers is empty: give a function for each kind")
    for kind, handler in table.items():
        if not isinstance(kind, str):
            raise TypeError(f'the kind {kind!r} is not a str: use "" for jobs without a kind')
        if not callable(handler):
            raise TypeError(f"the handler for the kind {kind!r} is {type(handler).__name__}, which cannot be called")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError(f"the handler for the kind {kind!r} is a generator, so its body never runs: remove the yield")
    plain = [kind for kind, handler in table.items() if not is_async(handler)]
    if 0 < len(plain) < len(table):
        raise TypeError(f"the handlers for {plain} are plain functions, and the others are async def: a worker cannot mix the two")
