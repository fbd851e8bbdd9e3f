"""Events: one publish that reaches every queue that subscribes to its topic."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple
from urllib.parse import quote

from .answers import parse
from .delivery import post_with_delivery
from .publishing import request_headers
from .values import Name, Payload, draft, text


class Emitted(NamedTuple):
    """The agent's answer: JetStream has stored the event."""

    seq: int  #: its number in the event stream; its jobs have other numbers
    duplicate: bool  #: an event with this tenant, topic and id was stored within the last two minutes


def emit(
    topic: str,
    data: Payload = b"",
    *,
    key: Name | None = "",
    id: Name | None = "",
    headers: Mapping[str, str] | None = None,
    socket: str | None = None,
    **options: Any,
) -> Emitted:
    """Store an event, and return when it is stored. Every queue that subscribes to the topic gets it as a job whose kind is the topic.

    ``data``, ``key`` and ``headers`` are those of :func:`publish`. The other ``options`` are ``weight``, ``cost``, ``lock``,
    ``lock_limit`` and ``content_type``. An ``id`` makes another event of the same tenant and topic a duplicate for two minutes.
    """
    name = text("topic", topic)
    if not name:
        raise ValueError("an event needs a topic, such as orders.created")
    body, fields, own = draft(data, headers, key=key, id=id, **options)
    answer = parse(post_with_delivery(socket, f"/v1/events/{quote(name, safe='')}", body, request_headers(fields, own)))
    return Emitted(answer["seq"], answer["duplicate"])
