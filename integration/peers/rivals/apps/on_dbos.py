"""Runs the jobs as workflows on a queue of DBOS, with a partition for each tenant."""

# mypy: disable-error-code="import"
from __future__ import annotations

import asyncio
import threading

import sqlalchemy
from dbos import DBOS, DBOSClient, EnqueueOptions

from .protocol import ADDRESS, IS_WORKER, LIMIT, SLOTS, Order, announce_worker, handle, send_orders

POLL_SECONDS = 0.05  #: Only a poll fills a free slot, and by default DBOS polls once a second.


def work() -> None:
    DBOS.workflow(name="handle")(handle)
    DBOS(config={"name": "rivals", "system_database_url": ADDRESS, "enable_otlp": False})
    DBOS.launch()
    # Only a queue with some limit for each partition has partitions, so "no limit" is one of all the worker's slots.
    DBOS.register_queue(
        "jobs",
        worker_concurrency=SLOTS,
        partition_concurrency=LIMIT or None,
        partition_worker_concurrency=None if LIMIT else SLOTS,
        polling_interval_sec=POLL_SECONDS,
    )
    announce_worker()
    threading.Event().wait()


def send() -> None:
    client = DBOSClient(system_database_url=ADDRESS)
    database = sqlalchemy.create_engine(ADDRESS.replace("postgresql:", "postgresql+psycopg:"))

    def enqueue(orders: list[Order]) -> None:
        with database.begin() as transaction:
            for order in orders:
                options: EnqueueOptions = {"workflow_name": "handle", "queue_name": "jobs", "queue_partition_key": order["tenant"]}
                client.enqueue_in_transaction(transaction, options, order)

    asyncio.run(send_orders(lambda orders: asyncio.to_thread(enqueue, orders), batch_size=20))


if __name__ == "__main__":
    if IS_WORKER:
        work()
    else:
        send()
