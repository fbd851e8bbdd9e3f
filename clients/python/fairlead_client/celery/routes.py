"""An app's bindings. Celery expects the broker to remember them, but on Fairlead each publisher resolves them itself."""

# mypy: disable-error-code="import"

from __future__ import annotations

from typing import Any

from kombu.common import maybe_declare

from .tenants import Call


class Routes:
    """Declares an app's queues on one channel."""

    def __init__(self, channel: Any) -> None:
        self._channel = channel
        self.declaring = False  #: the current declaration only records bindings, so it need not ask the agent

    def declare(self, app: Any) -> None:
        self.declaring = True
        try:
            for queue in list(app.amqp.queues.values()):
                fanout = not queue.bindings and queue.exchange is not None and queue.exchange.type == "fanout"
                maybe_declare(queue.exchange if fanout else queue, self._channel)
                if queue.bindings and queue.exchange is not None:
                    self._drop_default_binding(queue)
        finally:
            self.declaring = False

    def _drop_default_binding(self, queue: Any) -> None:
        """Undo the binding that a queue with a list of bindings gets from Celery's defaults, which would copy every default task to it.

        A worker never declares that binding. A publisher does, here and when Celery declares the queue of a task.
        """
        default = queue.exchange.name, queue.routing_key
        listed = any((binding.exchange and binding.exchange.name, binding.routing_key) == default for binding in queue.bindings)
        if not listed and self._channel.state.has_binding(queue.name, *default):
            self._channel.queue_unbind(queue.name, *default)


def destination(call: Call, exchange: str, routing_key: str) -> tuple[str, str]:
    """Return a task's exchange and routing key. One that only names a queue with a list of bindings goes straight to that queue.

    Celery sends such a task with the default exchange and routing key, which lead to the default queue.
    """
    queue = call.options.get("queue")
    if getattr(queue, "bindings", None) and not call.options.get("exchange") and not call.options.get("routing_key"):
        return "", call.options["queue"].name
    return exchange, routing_key
