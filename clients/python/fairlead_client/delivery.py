"""The publishes of a running handler name its delivery, so that they may exceed the tenant's share of storage."""

from __future__ import annotations

from collections.abc import Mapping

from .connection import shared
from .outages import running

HEADER = "Fairlead-Delivery"


def delivery_header() -> dict[str, str]:
    """Return the header that names the running delivery, or no header outside a handler."""
    job = running.get()
    return {HEADER: job.token} if job else {}


def post_with_delivery(socket: str | None, path: str, body: bytes, headers: Mapping[str, str]) -> bytes:
    """Post a job or an event."""
    if not (named := delivery_header()):
        return shared(socket).call("POST", path, body, headers)
    return shared(socket).call("POST", path, body, {**headers, **named}, repeatable=_is_deduplicated(headers))


def _is_deduplicated(headers: Mapping[str, str]) -> bool:
    """Report whether a repetition is a duplicate, even if the first job has run meanwhile."""
    return "Fairlead-Id" in headers and headers.get("Fairlead-Dedup", "window") == "window" and "Fairlead-Replace" not in headers
