"""A job's payload: kombu's envelope of body, headers and properties, in JSON as on Redis."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

from base64 import b64decode
from collections.abc import Mapping
from typing import Any

from celery.utils.time import maybe_iso8601, maybe_make_aware
from kombu import compression, serialization
from kombu.utils.json import JSONEncoder, loads

Envelope = dict[str, Any]

MAX_DELAY = 364 * 86400.0
"""Seconds, just below the agent's limit. A worker snoozes a task whose ETA is later still."""

RETRY_HEADER = "x-fairlead-retry"
"""Marks a delayed job as a retry, which an operator can wake before its ETA."""

_encoder = JSONEncoder(separators=(",", ":"))


def write_envelope(envelope: Envelope) -> bytes:
    return str(_encoder.encode(envelope)).encode()


def read_envelope(data: bytes) -> Envelope:
    """Return the envelope in a payload, or raise ValueError."""
    try:
        envelope: Envelope = loads(data)
        properties = envelope["properties"]
        properties.setdefault("delivery_tag", "")
        properties["delivery_info"] = {**properties.get("delivery_info", {})}
        envelope["headers"] = {**(envelope.get("headers") or {})}
    except (AttributeError, KeyError, TypeError, ValueError) as problem:
        raise ValueError(f"the payload is not a Celery or kombu message ({type(problem).__name__}: {problem})") from None
    return envelope


def own_body(envelope: Envelope) -> Any:
    """Return the body of a message that this process has just encoded, and so may trust."""
    body = b64decode(envelope["body"])
    if method := envelope["headers"].get("compression"):
        body = compression.decompress(body, method)
    return serialization.loads(body, envelope["content-type"], envelope["content-encoding"], accept={envelope["content-type"]})


def due(fields: Mapping[str, Any]) -> float | None:
    """Return a task's ETA as a Unix time. One that cannot be read is left for the worker to refuse."""
    try:
        return float(maybe_make_aware(maybe_iso8601(fields["eta"])).timestamp()) if fields.get("eta") else None
    except (AttributeError, OverflowError, TypeError, ValueError):
        return None
