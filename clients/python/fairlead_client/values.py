"""Python values as the agent reads them. Text passes through, so that the agent's parsers decide what it means."""

from __future__ import annotations

import json
import math
import re
import sys
from collections.abc import Mapping
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from numbers import Real
from pathlib import PurePath
from typing import Any, Callable, Union
from uuid import UUID

from .errors import spelled, time_left
from .reports import encode

Name = Union[str, int, UUID, date, PurePath]
"""A key or an id. What is not a string stands for its text."""


class AnyTenant:
    """The type of :data:`ANY_TENANT`."""

    def __repr__(self) -> str:
        return "ANY_TENANT"


ANY_TENANT = AnyTenant()
"""The ``key`` with which a lookup or a list searches all tenants. No input from a user can turn into it."""

Payload = object
"""Bytes and strings are sent unchanged. Any other value that a step can store is sent as JSON."""

MAX_KIND = 128  # bytes
MAX_LOCK = 256  # bytes
MAX_LOCK_LIMIT = 1_000_000

HEADER_NAME = re.compile("[!#$%&'*+.^_`|~0-9A-Za-z-]+")


def text(option: str, value: Any) -> str:
    """Return a name or a number as text: 42 and 42.0 are the same tenant."""
    if type(value) is str or type(value) is int:  # the usual cases, which need none of the slow checks below
        return str(value)
    if isinstance(value, Enum):
        value = value.value
    if isinstance(value, bytes):
        return value.decode()
    if isinstance(value, (str, UUID, date, PurePath)):
        return str(value)
    if option not in ("key", "lock") and not isinstance(value, (Real, Decimal)) and f"{value}" != object.__repr__(value):  # which is only an address
        return f"{value}"
    if isinstance(value, bool) or not isinstance(value, (Real, Decimal)) or not math.isfinite(value):
        raise TypeError(f"{option} is {value!r}: use a str or a number")
    return str(math.floor(value) if value == math.floor(value) else value)


def tenant_filter(key: Name | AnyTenant | None) -> dict[str, str]:
    """Return the parameters that limit a lookup or a list to a tenant. None, as from a user who has no tenant, must not match all."""
    return {} if isinstance(key, AnyTenant) else {"key": "" if key is None else text("key", key)}


def _optional(option: str, value: Any) -> str:
    """False is "not given", as in ``id=unique and name``."""
    return "" if value is False else text(option, value)


def duration_text(option: str, value: Any) -> str:
    try:
        return spelled(time_left(value) if option == "delay" else value)
    except (TypeError, ValueError):
        if isinstance(value, str):
            return value
        raise TypeError(f"{option} is {value!r}: use seconds, a timedelta or text such as '5m'") from None


def _time(option: str, value: Any) -> str:
    return value.astimezone().isoformat() if isinstance(value, datetime) else text(option, value)


def _replace(option: str, value: Any) -> str:
    if isinstance(value, bool):
        return "true" if value else ""
    return duration_text(option, value)


def _compress(option: str, value: Any) -> str:
    if isinstance(value, bool):
        return "gzip" if value else ""
    return text(option, value)


_WRITERS: dict[str, Callable[[str, Any], str]] = {
    "key": text,
    "priority": text,
    "id": _optional,
    "kind": _optional,
    "lock": _optional,
    "lock_limit": text,
    "dedup": _optional,
    "plan": _optional,
    "weight": text,
    "cost": text,
    "content_type": _optional,
    "delay": duration_text,
    "ttl": duration_text,
    "timeout": duration_text,
    "at": _time,
    "replace": _replace,
    "compress": _compress,
}
_DURATIONS = {option for option, writer in _WRITERS.items() if writer in (duration_text, _replace)}  # the other writers leave text as it is


def _json(data: object) -> str:
    if isinstance(data, (Mapping, list)):
        try:
            return json.dumps(dict(data) if isinstance(data, Mapping) else data)  # unlike encode, this keeps NaN
        except TypeError:
            pass
    try:
        return encode("data", data, sys.maxsize, bytes_as_text=False, by_alias=True)
    except ValueError as problem:
        raise TypeError(str(problem)) from None


def draft(data: object = b"", headers: Mapping[str, Any] | None = None, **options: Any) -> tuple[bytes, dict[str, str], dict[str, str]]:
    """Return a message's payload, its options by their names in a batch line, and its application headers. None is "not given"."""
    fields = {}
    for option, value in options.items():
        if option not in _WRITERS:
            raise TypeError(f"a job has no option {option}")
        if value is not None and (written := value if type(value) is str and option not in _DURATIONS else _WRITERS[option](option, value)):
            fields[option] = written
    if not isinstance(data, (bytes, str, bytearray, memoryview)):
        data = _json(data)
        fields.setdefault("content_type", "application/json")
    own = {name: f"{value}" for name, value in headers.items() if value is not None} if headers else {}
    for name in own:
        if not HEADER_NAME.fullmatch(name):
            raise ValueError(f"{name!r} is not a valid header name: use letters, digits and hyphens")
    return data.encode() if isinstance(data, str) else bytes(data), fields, own
