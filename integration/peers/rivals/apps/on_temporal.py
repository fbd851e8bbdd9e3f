"""Runs the jobs as Temporal's standalone activities, which cost less than a workflow for each job."""

# mypy: disable-error-code="import"
from __future__ import annotations

import asyncio
from datetime import timedelta

from temporalio import activity
from temporalio.client import Client
from temporalio.common import Priority
from temporalio.worker import Worker

from .protocol import ADDRESS, IS_WORKER, SLOTS, Order, announce_worker, handle, send_orders


async def main() -> None:
    client = await Client.connect(ADDRESS)
    run = activity.defn(handle)

    async def start(order: Order) -> None:
        # Temporal demands a timeout. This one is longer than a trial, because no system gets a timeout that would end a hang.
        timeout, priority = timedelta(minutes=15), Priority(fairness_key=order["tenant"])
        await client.start_activity(run, order, id=str(order["id"]), task_queue="jobs", start_to_close_timeout=timeout, priority=priority)

    async def publish(orders: list[Order]) -> None:
        await asyncio.gather(*map(start, orders))

    if IS_WORKER:
        announce_worker()
        await Worker(client, task_queue="jobs", activities=[run], max_concurrent_activities=SLOTS).run()
    else:
        # Each activity needs its own call, and too many at once would delay the quiet tenants' calls.
        await send_orders(publish, batch_size=8)


if __name__ == "__main__":
    asyncio.run(main())
