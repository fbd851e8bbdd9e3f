"""Sending a signal to a job."""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, urlencode

from .connection import queue_path, shared
from .lookup import _given, _reference
from .reports import encode
from .values import Name


@dataclass(frozen=True)
class Signalled:
    """The agent's answer to a signal."""

    seq: int  #: the job that gets it
    duplicate: bool  #: the job already had a signal of this name, and that value counts


def signal(
    queue: str, name: str, value: object = True, *, id: Name | None = None, key: Name | None = None, seq: int | None = None, socket: str | None = None
) -> Signalled:
    """Send a value, as JSON, to one unfinished job, whose ``message.wait_for`` returns it. The value must not be None.

    An ``id`` without a ``key`` means the job that has no key. The first value for a name wins, so repeat the call if its outcome is unknown.
    Raises :class:`FairleadError` with a code such as ``unknown_job`` or ``wait_timed_out``.
    """
    if not isinstance(name, str) or not name:
        raise TypeError(f"the name of a signal is {name!r}: use a str that is not empty")
    body = encode(f"the value of signal {name!r}", value, sys.maxsize, bytes_as_text=False, by_alias=True).encode()
    path = f"{queue_path(queue)}/signals/{quote(name, safe='')}?{urlencode(recipient(seq, id, key))}"
    answer = json.loads(shared(socket).call("POST", path, body, repeatable=True))
    return Signalled(answer["seq"], answer["duplicate"])


def recipient(seq: int | None, id: Name | None, key: Name | None) -> dict[str, Any]:
    """Return the parameters that name a signal's job. With a seq, a key makes sure that the job is that tenant's."""
    return {**_reference(seq, id, None), **_given(key=key)}
