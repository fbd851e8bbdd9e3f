"""Collects the inputs of concurrent jobs, so that one call can serve them all."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Generic, TypeVar

Input = TypeVar("Input")
Output = TypeVar("Output")


class Batcher(Generic[Input, Output]):
    """Calls ``call`` when ``size`` inputs are waiting, or ``wait`` seconds after the first of them. Use it in one event loop.

    ``call`` returns one output for each input, in the same order.
    """

    def __init__(self, call: Callable[[list[Input]], Awaitable[list[Output]]], *, size: int, wait: float) -> None:
        self._call, self._size, self._wait = call, size, wait
        self._waiting: list[tuple[Input, asyncio.Future[Output]]] = []
        self._timer: asyncio.TimerHandle | None = None
        self._calls: set[asyncio.Task[None]] = set()  # the event loop keeps only weak references to tasks

    async def submit(self, item: Input) -> Output:
        """Add an input to the next batch, and return its output. If the call fails, raise its error."""
        loop = asyncio.get_running_loop()
        result: asyncio.Future[Output] = loop.create_future()
        self._waiting.append((item, result))
        if len(self._waiting) == self._size:
            self._flush()
        elif len(self._waiting) == 1:
            self._timer = loop.call_later(self._wait, self._flush)
        return await result

    def _flush(self) -> None:
        if self._timer:
            self._timer.cancel()
        batch = [(item, result) for item, result in self._waiting if not result.cancelled()]
        self._waiting = []
        if batch:
            # The call has its own task, so that cancelling one job does not affect the others.
            task = asyncio.create_task(self._serve(batch))
            self._calls.add(task)
            task.add_done_callback(self._calls.discard)

    async def _serve(self, batch: list[tuple[Input, asyncio.Future[Output]]]) -> None:
        try:
            outputs = await self._call([item for item, _ in batch])
            if len(outputs) != len(batch):
                raise ValueError(f"the call returned {len(outputs)} outputs for {len(batch)} inputs")
        except Exception as error:
            for _, result in batch:
                if not result.cancelled():
                    result.set_exception(error)
        else:
            for (_, result), output in zip(batch, outputs, strict=True):
                if not result.cancelled():
                    result.set_result(output)
