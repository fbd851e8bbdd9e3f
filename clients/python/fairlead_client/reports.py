"""What handlers report, as the agent takes it: JSON for ordinary Python values, and whole costs."""

from __future__ import annotations

import dataclasses
import json
import math
from collections import deque
from collections.abc import Mapping, Set, ValuesView
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from numbers import Integral, Real
from os import PathLike, fsdecode
from typing import Any
from uuid import UUID

from . import models

MAX_COST = 10**9
MAX_PROGRESS = 1024  # bytes of JSON
MAX_OUTPUT = (4 << 20) - 1024  # bytes of JSON that fit into a settle request


def encode(name: str, value: Any, limit: int, *, bytes_as_text: bool = True, by_alias: bool = False) -> str:
    """Return a value as strict JSON of at most ``limit`` bytes, or raise a ValueError that names it.

    Bytes are decoded as UTF-8, or refused if ``bytes_as_text`` is false. With ``by_alias``, pydantic models use their aliases.
    """
    try:
        try:
            data = _dumps(value)
        except (TypeError, ValueError):
            data = _dumps(_plain(value, bytes_as_text, by_alias))
    except Exception as problem:  # a value's methods may raise anything
        raise ValueError(f"{name} cannot be written as JSON: {type(problem).__name__}: {problem}") from None
    if len(data) > limit:
        raise ValueError(f"{name} has {len(data)} bytes as JSON, but the limit is {limit}")
    return data.decode()


def _dumps(value: Any) -> bytes:
    return json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":")).encode(errors="backslashreplace")


def _plain(value: Any, bytes_as_text: bool, by_alias: bool) -> Any:
    """Return a value in the types of JSON."""
    if isinstance(value, Enum):
        return _plain(value.value, bytes_as_text, by_alias)
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, Integral):
        return int(value)
    if isinstance(value, (Decimal, UUID)):  # a float would round money
        return str(value)
    if isinstance(value, Real):
        return float(value) if math.isfinite(value) else None
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, PathLike):
        return fsdecode(value)
    if isinstance(value, (bytes, bytearray)):
        if not bytes_as_text:
            raise TypeError("it has bytes: return a str, such as base64.b64encode(data).decode()")
        return value.decode()
    if isinstance(value, Mapping):
        return {_plain(key, bytes_as_text, by_alias): _plain(member, bytes_as_text, by_alias) for key, member in value.items()}
    if isinstance(value, (list, tuple, Set, ValuesView, deque, range)):
        return [_plain(member, bytes_as_text, by_alias) for member in value]
    if by_alias and models.is_model(type(value)):
        return _plain(models.dump(value), bytes_as_text, by_alias)
    if dataclasses.is_dataclass(value):
        return {field.name: _plain(getattr(value, field.name), bytes_as_text, by_alias) for field in dataclasses.fields(value)}
    if hasattr(value, "model_dump"):  # pydantic
        return _plain(value.model_dump(mode="json"), bytes_as_text, by_alias)
    if hasattr(value, "tolist"):  # NumPy and array
        return _plain(value.tolist(), bytes_as_text, by_alias)
    raise TypeError(f"it has a value of type {type(value).__name__}")


def whole_cost(used: Any) -> int:
    """Return a cost rounded up, or raise a ValueError."""
    try:
        if 0 <= used <= MAX_COST:
            return int(math.ceil(used))
    except (TypeError, ValueError, ArithmeticError):
        pass
    raise ValueError(f"cost {used!r}: use a number from 0 to {MAX_COST}")
