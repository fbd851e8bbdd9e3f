"""Finds the settings that a worker cannot honour on Fairlead, so that it can warn of them when it starts."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from .options import ORDER_STRATEGIES, Options

DEFAULT_STRATEGY = "celery.worker.strategy:default"

# The adapter reads the first five, and kombu reads the rest for every transport.
_USED_OPTIONS = {
    "queue_names", "priority_order", "queue_order_strategy", "capsule", "outbox", "body_encoding", "deadletter_queue",
    "max_retries", "interval_start", "interval_step", "interval_max", "connect_retries_timeout", "errback", "callback",
}  # fmt: skip
_PREFIX_OPTIONS = ("global_keyprefix", "queue_name_prefix")


def has_own_strategy(task: Any) -> bool:
    """Report whether a task handles its messages itself, and so may run them without a request's methods."""
    return bool(task.Strategy != DEFAULT_STRATEGY)


def of_options(given: dict[str, Any], options: Options, names: list[str]) -> Iterator[str]:
    """Yield warnings about ``broker_transport_options``."""
    if ignored := sorted(set(given) - _USED_OPTIONS):
        yield f"these broker_transport_options have no effect on Fairlead: {', '.join(ignored)}"
    for name in _PREFIX_OPTIONS:
        if given.get(name):
            yield f"{name} does not separate apps on Fairlead: give each its own queues with queue_names, or its own NATS prefix"
    if options.order_strategy not in ORDER_STRATEGIES:
        yield (
            f"broker_transport_options['queue_order_strategy'] is {options.order_strategy!r}, so the queues take turns: "
            f"use one of {', '.join(ORDER_STRATEGIES)}"
        )
    elif options.strict and (obstacle := options.order_obstacle(names)):
        yield f"queue_order_strategy is ignored: {obstacle}"


def of_arguments(given: dict[str, Any], queues: list[Any]) -> Iterator[str]:
    """Yield warnings about the arguments that kombu's queues have for RabbitMQ."""
    if ranked := [queue.name for queue in queues if "x-priority" in (queue.consumer_arguments or ())]:
        yield (
            f"x-priority has no effect on Fairlead ({', '.join(ranked)}): for a standby, define two capsules with different consumer_priority "
            "in the agent's configuration, and name each worker's in broker_transport_options['capsule']"
        )
    for queue in queues:
        arguments = {name for name in ("expires", "message_ttl", "max_length", "max_length_bytes") if getattr(queue, name) is not None}
        arguments.update(queue.queue_arguments or (), set(queue.consumer_arguments or ()) - {"x-priority"})
        if ("x-max-priority" in arguments or queue.max_priority) and "priority_order" not in given:
            yield (
                f"queue {queue.name} has x-max-priority, but priority 0 runs first, as on Redis: "
                "set broker_transport_options['priority_order'] to 'rabbitmq' or 'redis'"
            )
        if ignored := sorted(arguments - {"x-max-priority", "x-queue-type"}):
            yield f"these arguments of queue {queue.name} have no effect on Fairlead: {', '.join(ignored)}. Set up the queue in the agent's configuration instead"


def of_tasks(consumer: Any, slots: int) -> Iterator[str]:
    """Yield warnings about tasks whose messages wait in the worker."""
    tasks = sorted(consumer.app.tasks.items())
    limited = [name for name, task in tasks if task.rate_limit]
    if limited and not consumer.disable_rate_limits:
        yield (
            f"a task that waits for its rate_limit occupies a slot, so other tenants wait too ({', '.join(limited)}): "
            "use limits.rate or a plan's rate in the agent's configuration instead"
        )
    if batched := [name for name, task in tasks if has_own_strategy(task) and (getattr(task, "flush_every", 0) or 0) > slots]:
        yield (
            f"this worker holds at most {slots} messages, so batches wait for their flush_interval and other tasks wait too ({', '.join(batched)}): "
            "lower flush_every, or raise --concurrency"
        )
