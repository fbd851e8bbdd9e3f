"""The kombu transport: a connection's options, its inbox and its subscriptions."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

import os
from contextlib import suppress
from typing import Any

from kombu.transport import virtual

from .. import __version__
from ..connection import shared
from .channel import Channel
from .errors import Unavailable, translated
from .inbox import Inbox
from .listeners import Listener
from .options import DRIVER, Options
from .outgoing import is_sending_task, publish_arguments, within_timeout


class Transport(virtual.Transport):
    """It is asynchronous: a delivery wakes the worker's event loop, and nothing is polled.

    Once connected it stays connected. Feeds and listeners wait for an absent agent themselves, so running tasks keep their jobs.
    """

    Channel = Channel

    can_parse_url = True
    driver_type = DRIVER
    driver_name = "fairlead-client"
    implements = virtual.Transport.implements.extend(asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"]))

    connection_errors = recoverable_connection_errors = (*virtual.Transport.connection_errors, Unavailable)

    def __init__(self, client: Any, **kwargs: Any) -> None:
        super().__init__(client, **kwargs)
        self.options = Options(client)
        self.listeners: dict[str, dict[str, Listener]] = {}  #: by queue and topic; a queue that is not here is stored
        self._inbox: Inbox | None = None
        self._loop: Any = None
        self._pid = os.getpid()

    @property
    def inbox(self) -> Inbox:
        if self._inbox is None:  # publishers need none
            self._inbox = Inbox()
        return self._inbox

    def driver_version(self) -> str:
        return __version__

    def as_uri(self, uri: str | None, include_password: bool = False, mask: str = "**") -> str:
        return f"fairlead://{self.options.socket or ''}"

    @property
    def default_connection_params(self) -> dict[str, Any]:
        return {}

    def establish_connection(self) -> Any:
        # A row needs no agent, and a direct publish reports its absence itself.
        if not (self.options.outbox and (self.options.outbox.in_transaction() or is_sending_task())):
            with translated(), within_timeout(publish_arguments()):
                shared(self.options.socket).call("GET", "/v1/status")
        self._pid = os.getpid()
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        if self._pid != os.getpid():  # the feeds and their threads are the parent's
            return
        super().close_connection(connection)
        for queue in list(self.listeners):
            self.stop_listening(queue)
        inbox, self._inbox = self._inbox, None
        if inbox is not None:
            if self._loop is not None:
                with suppress(OSError):
                    self._loop.remove(inbox.fileno())
            inbox.close()

    def stop_listening(self, queue: str) -> None:
        listeners = self.listeners.get(queue, {})
        while listeners:
            listeners.popitem()[1].close()

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        self.inbox.run_until_delivery(timeout)

    def register_with_event_loop(self, connection: Any, loop: Any) -> None:
        self._loop = loop
        loop.add_reader(self.inbox.fileno(), self.inbox.run_pending)
