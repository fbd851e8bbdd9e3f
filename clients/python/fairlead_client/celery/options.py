"""The broker's URL and ``broker_transport_options``."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

from typing import Any
from urllib.parse import unquote

from celery.backends.rpc import RPCBackend
from celery.exceptions import ImproperlyConfigured

from ..adapter.queues import Queues

DRIVER = "fairlead"
PRIORITY_ORDERS = ("redis", "rabbitmq")


class Options:
    """What a kombu connection says about the agent. Other brokers' options are ignored, so that one app can use two brokers."""

    def __init__(self, client: Any) -> None:
        self.socket = _socket(client)  #: None has the client look for the agent
        order = client.transport_options.get("priority_order", PRIORITY_ORDERS[0])
        if order not in PRIORITY_ORDERS:
            raise ImproperlyConfigured(
                f"broker_transport_options['priority_order'] is {order!r}: use 'redis' (0 runs first) or 'rabbitmq' (0 runs last)"
            )
        self.zero_first: bool = order == "redis"
        try:
            self.queues = Queues(client.transport_options.get("queue_names"), "broker_transport_options['queue_names']", self.socket)
        except ValueError as problem:
            raise ImproperlyConfigured(str(problem)) from None


def _socket(client: Any) -> str | None:
    url = client.hostname or ""
    if "://" not in url:  # after a failover, kombu has taken the URL apart
        return f"/{client.virtual_host}" if client.virtual_host.strip("/") else None
    path = unquote(url.partition("://")[2])
    if path and not path.startswith("/"):
        raise ImproperlyConfigured(
            f"the broker URL {url!r} names a host, but the agent has a Unix socket: write fairlead:// or fairlead:///path/to/agent.sock"
        )
    return path if path.strip("/") else None


def check_backend(app: Any) -> None:
    """Refuse the result backend that needs a queue for each client."""
    if isinstance(app.backend, RPCBackend):
        raise ImproperlyConfigured("the result backend rpc:// does not work on Fairlead: set result_backend to Redis or a database")
