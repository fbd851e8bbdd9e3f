"""Broadcasts: messages for whoever listens to a topic at that moment. They are not stored."""

from __future__ import annotations

import json
import logging
import socket as sockets
import threading
from collections.abc import Iterator
from typing import Any, NamedTuple
from urllib.parse import quote

from .answers import content
from .connection import Connection, configured, shared
from .errors import FairleadError
from .outages import patiently
from .values import Payload, draft

log = logging.getLogger("fairlead_client")

RECONNECT_PAUSE = 0.25  # seconds


class Broadcast(NamedTuple):
    """A message on a topic."""

    data: bytes
    content_type: str  #: "" without one

    def json(self) -> Any:
        """Return the payload, decoded as JSON."""
        return json.loads(self.data)


def broadcast(topic: str, data: Payload = b"", *, content_type: str = "", socket: str | None = None) -> None:
    """Send a message to the topic's current subscribers at all agents. Each gets it at most once."""
    body, fields, _ = draft(data, content_type=content_type)
    shared(socket).call("POST", _path(topic), body, {"Content-Type": fields["content_type"]} if fields else {})


def subscribe(topic: str, *, socket: str | None = None) -> Subscription:
    """Listen to a topic. What is broadcast after this returns reaches the subscription.

    Raises :class:`FairleadError` if there is no agent, or it refuses.
    """
    return Subscription(topic, socket)


class Subscription:
    """An iterator over a topic's broadcasts, for one thread. Any thread may close it, which ends the iteration.

    It subscribes again after a restart of the agent, and misses what was sent meanwhile.
    """

    def __init__(self, topic: str, socket: str | None = None) -> None:
        self.topic = topic
        self.dropped = 0  #: messages that the agent has discarded because this reader was too slow
        self._connection = Connection(configured(socket))
        self._closed = threading.Event()
        self._reading = threading.Lock()  # held by whoever uses the connection
        self._events: Iterator[Any] | None = patiently(self._open, configured(socket), repeatable=True)

    def __enter__(self) -> Subscription:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Subscription:
        return self

    def __next__(self) -> Broadcast:
        with self._reading:
            while not self._closed.is_set():
                event = self._event()
                if event.get("event") == "dropped":
                    self.dropped += event["count"]
                    log.warning("topic %s: the agent dropped %d messages, because they were read too slowly", self.topic, event["count"])
                elif (data := content(event)) is not None:
                    return Broadcast(data, event.get("content_type", ""))
            self._connection.close()
        raise StopIteration

    def close(self) -> None:
        self._closed.set()
        self._connection.shut(sockets.SHUT_RDWR)
        if self._reading.acquire(blocking=False):
            self._connection.close()
            self._reading.release()

    def _open(self) -> Iterator[Any]:
        events = self._connection.lines(_path(self.topic))
        if next(events, None) is None:
            raise FairleadError("outcome_unknown", f"the agent did not confirm the subscription to {self.topic}")
        return events

    def _event(self) -> dict[str, Any]:
        """Return the next line, or an empty one after a step towards a new connection."""
        problem = "the agent has ended the subscription"
        try:
            if self._events is None:
                self._events = self._open()
                return {}
            for event in self._events:
                return dict(event)
        except FairleadError as error:
            if error.code == "forbidden" or 400 <= error.status < 500:
                raise
            problem = str(error)
        if self._events is not None and not self._closed.is_set():
            log.warning("topic %s: %s; trying again", self.topic, problem)
        self._events = None
        self._closed.wait(RECONNECT_PAUSE)
        return {}


def _path(topic: str) -> str:
    if not topic:
        raise ValueError("a topic needs a name")
    return f"/v1/topics/{quote(topic, safe='')}"
