"""Runs the jobs as Hatchet's tasks, with a round robin between tenants. This code has not been run against an engine."""

# mypy: disable-error-code="import"
from __future__ import annotations

import asyncio
import dataclasses

from hatchet_sdk import ConcurrencyExpression, ConcurrencyLimitStrategy, Context, Hatchet

from .protocol import IS_WORKER, LIMIT, SLOTS, Order, announce_worker, handle, send_orders


@dataclasses.dataclass
class Input:
    """An order, as a type that the SDK can validate."""

    id: int
    tenant: str
    seconds: float


async def run(given: Input, context: Context) -> None:
    await handle(Order(id=given.id, tenant=given.tenant, seconds=given.seconds))


def main() -> None:
    hatchet = Hatchet()
    # The round robin needs a number, so "no limit" is one of all the worker's slots.
    rule = ConcurrencyExpression(expression="input.tenant", max_runs=LIMIT or SLOTS, limit_strategy=ConcurrencyLimitStrategy.GROUP_ROUND_ROBIN)
    task = hatchet.task(name="jobs", input_validator=Input, concurrency=rule)(run)

    async def publish(orders: list[Order]) -> None:
        if len(orders) == 1:
            await task.aio_run(Input(**orders[0]), wait_for_result=False)
        else:
            await task.aio_run_many([task.create_bulk_run_item(Input(**order)) for order in orders], wait_for_result=False)

    if IS_WORKER:
        worker = hatchet.worker("rivals", slots=SLOTS, workflows=[task])
        announce_worker()
        worker.start()
    else:
        asyncio.run(send_orders(publish))


if __name__ == "__main__":
    main()
