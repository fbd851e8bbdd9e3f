"""Runs the jobs on Fairlead. The limit is in the agent's file."""

from __future__ import annotations

import asyncio

import fairlead_client as fairlead

from .protocol import ADDRESS, IS_WORKER, SLOTS, Order, announce_worker, handle, send_orders


async def run(message: fairlead.Message) -> None:
    await handle(message.json())


async def publish(orders: list[Order]) -> None:
    if len(orders) == 1:
        await fairlead.publish_async("default", orders[0], key=orders[0]["tenant"], socket=ADDRESS)
        return
    for result in await fairlead.publish_batch_async("default", [{"data": order, "key": order["tenant"]} for order in orders], socket=ADDRESS):
        if result.error:
            raise result.error


if __name__ == "__main__":
    if IS_WORKER:
        announce_worker()
        fairlead.run(fairlead.Worker("default", run, concurrency=SLOTS, socket=ADDRESS))
    else:
        asyncio.run(send_orders(publish))
