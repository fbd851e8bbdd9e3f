"""The delivery whose handler is running. Its publishes name it, so that they may exceed the tenant's share of storage."""

from __future__ import annotations

from collections.abc import Mapping
from contextvars import ContextVar

from .connection import shared
from .errors import FairleadError

HEADER = "Fairlead-Delivery"

running_token: ContextVar[str] = ContextVar("fairlead_delivery", default="")


def delivery_header() -> dict[str, str]:
    """Return the header that names the running delivery, or no header outside a handler."""
    token = running_token.get()
    return {HEADER: token} if token else {}


def post_with_delivery(socket: str | None, path: str, body: bytes, headers: Mapping[str, str]) -> bytes:
    """Post a job or an event. An agent before 0.8.0 refuses the delivery's header, and gets the request again without it."""
    if named := delivery_header():
        try:
            return shared(socket).call("POST", path, body, {**headers, **named})
        except FairleadError as error:
            if error.code != "invalid_header" or HEADER.lower() not in str(error).lower():
                raise
    return shared(socket).call("POST", path, body, headers)
