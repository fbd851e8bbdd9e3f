"""Publishing, from any thread."""

from __future__ import annotations

import json
from datetime import datetime
from functools import lru_cache
from typing import Literal, Mapping, NamedTuple, Optional, Union
from urllib.parse import quote

from .connection import queue_path
from .delivery import post_with_delivery
from .errors import Duration
from .values import Name, Payload, draft

_decoder = json.JSONDecoder()  # its raw_decode takes half the time of json.loads


class Published(NamedTuple):
    """The agent's answer: JetStream has stored the message."""

    queue: str
    priority: int
    key: str
    seq: int  #: its number in the queue; 0 while it is delayed
    duplicate: bool  #: a message with this id was there already
    delayed: str  #: the handle of a message for later, by which it can be cancelled


def publish(
    queue: str,
    data: Payload = b"",
    *,
    key: Optional[Name] = "",
    priority: Union[int, str, None] = None,
    id: Optional[Name] = "",
    dedup: Optional[Literal["window", "unfinished", "none"]] = None,
    kind: Optional[str] = "",
    lock: Optional[Name] = "",
    lock_limit: Optional[int] = None,
    delay: Optional[Duration] = None,
    at: Union[datetime, str, None] = None,
    ttl: Optional[Duration] = None,
    replace: Union[bool, Duration, None] = False,
    plan: str = "",
    weight: Optional[float] = None,
    cost: Optional[int] = None,
    timeout: Optional[Duration] = None,
    compress: Union[str, bool] = "",
    headers: Optional[Mapping[str, str]] = None,
    content_type: str = "",
    socket: Optional[str] = None,
) -> Published:
    """Store a message in a queue, and return when it is stored.

    Bytes and strings are sent unchanged, and other ``data`` as JSON. ``key`` is the tenant, ``priority`` the level: a number, 0 is the
    highest, or its name. A message with an ``id`` is stored once within the queue's dedup_window; with ``replace`` it takes the
    place of the one that waits. ``compress="gzip"`` compresses this one, whatever the queue says. ``cost`` is what the job will use,
    such as tokens, and ``timeout`` the time limit of each attempt. Durations are seconds, timedeltas or text such as ``"5m"``.

    ``dedup="unfinished"`` has the id block others until its job has ended, and with ``"none"`` it only names the job. ``kind`` says
    what the job does, for lists and the dashboard. A job holds its ``lock`` from its first start until it ends, and starts only while
    that lock has fewer holders than ``lock_limit``, which is 1 by default.

    Raises :class:`FairleadError` when the message is not stored, or when that is not known; its ``code`` says which.
    """
    body, fields, own = draft(
        data, headers, key=key, priority=priority, id=id, delay=delay, at=at, ttl=ttl, replace=replace, plan=plan, weight=weight,
        cost=cost, timeout=timeout, compress=compress, content_type=content_type, dedup=dedup, kind=kind, lock=lock, lock_limit=lock_limit,
    )  # fmt: skip
    sent = request_headers(fields, own)
    answer, _ = _decoder.raw_decode(post_with_delivery(socket, f"{queue_path(queue)}/messages", body, sent).decode())
    return Published(
        answer["queue"], answer["priority"], answer["key"], answer.get("seq", 0), answer["duplicate"], answer.get("delayed", "")
    )


def request_headers(fields: dict[str, str], own: Mapping[str, str]) -> dict[str, str]:
    """Return the options and the application headers of a draft as HTTP headers. It encodes the key and the lock in ``fields``."""
    if "key" in fields:
        fields["key"] = _quoted(fields["key"])
    if "lock" in fields:
        fields["lock"] = _quoted(fields["lock"])
    sent = {_header(name): value for name, value in fields.items()}
    for name, value in own.items():
        trace = name.lower() in ("traceparent", "tracestate")
        sent[name if trace else f"Fairlead-Header-{name}"] = value
    return sent


@lru_cache(maxsize=None)
def _header(option: str) -> str:
    return "Content-Type" if option == "content_type" else f"Fairlead-{option.title().replace('_', '-')}"


@lru_cache(maxsize=1024)
def _quoted(key: str) -> str:
    return quote(key, safe="")
