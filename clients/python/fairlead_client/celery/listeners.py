"""Exchanges whose messages are not stored: remote control, events and fanouts. They are the agent's topics."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

import logging
import threading
from functools import partial
from typing import Callable

from celery._state import _get_active_apps
from celery.events.event import EVENT_EXCHANGE_NAME

from ..errors import FairleadError
from ..topics import Broadcast, subscribe
from .envelope import Envelope, read_envelope
from .inbox import PROGRESS, Inbox
from .parts import PART_TYPE, Assembler

log = logging.getLogger("fairlead_client")

BACKLOG = 1000
"""Broadcasts that wait for a consumer in this process. The agent buffers more, and drops the rest."""

WORKER_EVENTS = "worker."
"""These also have a topic of their own. Every worker listens to them, and would otherwise read the events of all tasks."""


def is_broadcast(exchange: str, kind: str) -> bool:
    """Report whether an exchange of this type reaches only those who listen."""
    if kind == "topic":
        return exchange == EVENT_EXCHANGE_NAME or any(app.configured and app.conf.event_exchange == exchange for app in _get_active_apps())
    return kind == "fanout" or exchange.endswith(".pidbox")


def topic_for(exchange: str, kind: str, binding_key: str) -> str:
    """Return the topic that has all messages for a binding."""
    if kind == "direct":
        return f"{exchange}/{binding_key}"
    return f"{exchange}/{WORKER_EVENTS}" if kind == "topic" and binding_key.startswith(WORKER_EVENTS) else exchange


def topics_of(exchange: str, kind: str, routing_key: str) -> set[str]:
    """Return the topics on which a message is sent."""
    return {topic_for(exchange, kind, routing_key), *([exchange] if kind == "topic" else [])}


class Listener:
    """A subscription that begins when a queue is bound, so that it misses no reply, and is read once the queue has a consumer."""

    def __init__(self, topic: str, socket: str | None) -> None:
        self._subscription = subscribe(topic, socket=socket)
        self._assembler = Assembler(topic)
        self._room = threading.Semaphore(BACKLOG)
        self._started = False
        self._closed = False

    def start(self, inbox: Inbox, deliver: Callable[[Envelope], object]) -> None:
        """Have the inbox's thread call deliver for each message. A second call does nothing."""
        if not self._started:
            self._started = True
            threading.Thread(target=self._read, args=(inbox, deliver), name=f"fairlead-{self._subscription.topic}", daemon=True).start()

    def close(self) -> None:
        self._closed = True
        self._subscription.close()
        self._room.release()

    def _read(self, inbox: Inbox, deliver: Callable[[Envelope], object]) -> None:
        try:
            for broadcast in self._subscription:
                self._room.acquire()
                inbox.post(partial(self._offer, broadcast, deliver))
        except FairleadError as error:
            log.error("the subscription to topic %s has ended: %s", self._subscription.topic, error)

    def _offer(self, broadcast: Broadcast, deliver: Callable[[Envelope], object]) -> object:
        self._room.release()
        if self._closed:
            return False
        try:
            envelope = self._assembler.add(broadcast.data) if broadcast.content_type == PART_TYPE else read_envelope(broadcast.data)
        except ValueError as problem:
            log.warning("topic %s: a message is ignored: %s", self._subscription.topic, problem)
            return False
        return PROGRESS if envelope is None else deliver(envelope)
