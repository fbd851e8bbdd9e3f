"""Connects an app to its trial.

An app runs as `APP work`, which handles jobs, or as `APP send`, which publishes the JSON list of orders on each line of stdin.
Both append lines of the form `EVENT ID TIME` to the file in EVENTS.
"""

from __future__ import annotations

import asyncio
import json
import os
import sys
import time
from collections.abc import Awaitable, Callable
from typing import TypedDict

ADDRESS = os.environ["ADDRESS"]
SLOTS = int(os.environ["SLOTS"])
LIMIT = int(os.environ["LIMIT"])  #: The most jobs that one tenant may run, or 0 for no limit.
IS_WORKER = sys.argv[1] == "work"
_RELEASE = os.environ["RELEASE"]  # Once this file exists, no handler hangs or begins to sleep.
_events = os.open(os.environ["EVENTS"], os.O_WRONLY | os.O_APPEND)


class Order(TypedDict):
    """The payload of a job. If its seconds are negative, the job hangs."""

    id: int
    tenant: str
    seconds: float


def announce_worker() -> None:
    """Tell the trial that it can start the sender."""
    print("the worker is ready", flush=True)


def record(event: str, order: Order) -> None:
    os.write(_events, f"{event} {order['id']} {time.time()}\n".encode())


async def handle(order: Order) -> None:
    """Do the work of a job, which is to sleep."""
    record("started", order)
    if order["seconds"] >= 0 and not os.path.exists(_RELEASE):
        await asyncio.sleep(order["seconds"])
    while order["seconds"] < 0 and not os.path.exists(_RELEASE):
        await asyncio.sleep(0.25)
    record("ended", order)


async def send_orders(publish: Callable[[list[Order]], Awaitable[None]], batch_size: int = 1000) -> None:
    """Publish each line in its own task, so that a quiet job never waits here behind a backlog. A failure ends the sender."""

    async def send(orders: list[Order]) -> None:
        for first in range(0, len(orders), batch_size):
            batch = orders[first : first + batch_size]
            await publish(batch)
            for order in batch:
                record("stored", order)

    lines = asyncio.StreamReader(limit=1 << 20)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async with asyncio.TaskGroup() as group:
        async for line in lines:
            group.create_task(send(json.loads(line)))
