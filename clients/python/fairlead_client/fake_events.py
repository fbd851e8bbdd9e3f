"""The events of :class:`fairlead_client.testing.FakeAgent`, which records them and makes no jobs of them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple
from urllib.parse import unquote

from .errors import FairleadError

_TOPIC = re.compile(r"(?=.{1,128}$)[\w-]+(\.[\w-]+){0,7}", re.ASCII)
_ALLOWED = re.compile(r"fairlead-(key|id|weight|cost|lock|lock-limit|header-.*)")


class Event(NamedTuple):
    """An event that was emitted."""

    topic: str
    data: bytes
    key: str
    id: str
    options: dict[str, str]  #: the headers of the call, by their names in lower case


def read_event(topic: str, data: bytes, headers: Mapping[str, str]) -> Event:
    """Build an event from a call. It refuses the topics and options that an agent refuses."""
    if not _TOPIC.fullmatch(topic):
        raise FairleadError("bad_request", f"{topic!r} is not a topic: use up to 8 parts of A-Z a-z 0-9 _ - with dots between them", status=400)
    options = {name: value for name, value in headers.items() if name.startswith("fairlead-") or name == "content-type"}
    options.pop("fairlead-delivery", None)
    for name in options:
        if name != "content-type" and not _ALLOWED.fullmatch(name):
            raise FairleadError("invalid_header", f"an event cannot have the header {name}", status=400)
    return Event(topic, data, unquote(options.get("fairlead-key", "")), options.get("fairlead-id", ""), options)
