"""The broker's URL and ``broker_transport_options``."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

import logging
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NoReturn
from urllib.parse import unquote

from celery.backends.rpc import RPCBackend
from celery.exceptions import ImproperlyConfigured

from ..adapter.queues import Queues
from ..errors import FairleadError
from .feed import Demand

if TYPE_CHECKING:
    from ..django_outbox.table import Table

log = logging.getLogger("fairlead_client")

DRIVER = "fairlead"
PRIORITY_ORDERS = ("redis", "rabbitmq")
ORDER_STRATEGIES = ("round_robin", "priority", "sorted")  # those of kombu's Redis transport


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
        self.order_strategy = client.transport_options.get("queue_order_strategy") or ORDER_STRATEGIES[0]
        self.strict: bool = self.order_strategy in ORDER_STRATEGIES[1:]  #: a queue waits while an earlier one has jobs
        self.capsule = client.transport_options.get("capsule")  #: the one that consumers pull from; None leaves that to their queues
        if self.capsule is not None and not (isinstance(self.capsule, str) and self.capsule):
            raise ImproperlyConfigured(f"broker_transport_options['capsule'] is {self.capsule!r}: use the name of a capsule, or None")
        self.outbox = _outbox(client.transport_options.get("outbox"))  #: takes the new tasks that are sent inside a transaction of its database
        self._capsule_queues: list[str] = []  # once the agent has said
        self._warned = ""  # the latest mismatch that was logged
        self._obstacles: dict[frozenset[str], str] = {}
        try:
            self.queues = Queues(client.transport_options.get("queue_names"), "broker_transport_options['queue_names']", self.socket)
        except ValueError as problem:
            raise ImproperlyConfigured(str(problem)) from None

    def open_outbox(self) -> Table | None:
        """Return the outbox if this thread has a transaction open in its database."""
        return self.outbox if self.outbox and self.outbox.in_transaction() else None

    def demand(self, names: list[str], slots: int, *, helper: bool) -> Demand:
        """Return what a consumer of these queues pulls.

        The agent serves a list of queues in turns. For a strict order, the consumer first asks for each queue but the last by itself.
        """
        if self.capsule and self._fits_capsule(names):
            return Demand(self.capsule, slots, helper)
        capsules = [self.queues.capsule([name]) for name in (sorted(names) if self.order_strategy == "sorted" else names)]
        preferred = tuple(dict.fromkeys(capsules))[:-1] if self.strict else ()
        with suppress(FairleadError):  # the feed waits for the agent, and reports a missing queue
            if preferred and self.order_obstacle(names):
                preferred = ()
        return Demand(self.queues.capsule(names), slots, helper, preferred)

    def capsule_mismatch(self, names: list[str]) -> str:
        """Return how these queues differ from those of the named capsule, or "" if they do not. The agent is asked once."""
        if not self.capsule:
            return ""
        self._capsule_queues = self._capsule_queues or self.queues.in_capsule(self.capsule)
        consumed = sorted(set(map(self.queues.name, names)))
        if consumed == sorted(self._capsule_queues):
            return ""
        return f"capsule {self.capsule} has the queues {', '.join(self._capsule_queues)}, but this worker consumes {', '.join(consumed)}"

    def _fits_capsule(self, names: list[str]) -> bool:
        """Remote control can change a worker's queues. The capsule would then deliver unwanted jobs, or leave a queue unserved."""
        mismatch = ""
        with suppress(FairleadError):  # the feed waits for the agent, and reports a missing capsule
            mismatch = self.capsule_mismatch(names)
        if mismatch and mismatch != self._warned:
            log.warning("broker_transport_options['capsule'] is ignored for now: %s", mismatch)
        self._warned = mismatch
        return not mismatch

    def order_obstacle(self, names: list[str]) -> str:
        """Return why these queues must not be pulled one by one, or "" if they may. The agent is asked once."""
        queues = frozenset(map(self.queues.name, names))
        if len(queues) > 1 and queues not in self._obstacles:
            self._obstacles[queues] = self._find_obstacle(names, queues)
        return self._obstacles.get(queues, "")

    def _find_obstacle(self, names: list[str], queues: frozenset[str]) -> str:
        for capsule, listed in self.queues.capsules().items():
            if queues == set(listed) and (capsule == self.capsule or not self.capsule or self.capsule_mismatch(names)):
                return f"capsule {capsule} in the agent's configuration has exactly these queues, so its order and its limits apply"
        for queue in map(self.queues.get, names):
            if queue.definition.get("single_active_consumer"):  # two capsules would compete for its lease
                return f"queue {queue.name} has a single active consumer, so the agent's configuration needs a capsule of these queues with order: strict"
        return ""


def _outbox(option: Any) -> Table | None:
    if option is None or option is False:
        return None
    try:
        from django.core.exceptions import ImproperlyConfigured as WithoutSettings

        from ..django_outbox.table import table_for
    except ImportError as problem:
        raise ImproperlyConfigured(f"broker_transport_options['outbox'] works only in a Django app: {problem}") from None
    try:
        return table_for(option)
    except (ValueError, WithoutSettings) as problem:
        raise ImproperlyConfigured(f"broker_transport_options['outbox']: {problem}") from None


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


def refuse_as_backend(**_: Any) -> NoReturn:
    """Stand in for the result backend ``fairlead://``, which an app gets if it copies its broker's URL."""
    raise ImproperlyConfigured(
        "result_backend is fairlead://, but Fairlead stores no Celery results: "
        "set result_backend (CELERY_RESULT_BACKEND in Django's settings) to Redis or a database, and not to the broker's URL"
    )
