"""Parsing answers that embed JSON from other programs, which may exceed what ``json.loads`` takes."""

from __future__ import annotations

import json
import re
from base64 import b64decode
from decimal import Decimal
from typing import Any

MAX_DEPTH = 200  # levels that are kept of an answer that the recursion limit has refused

_TOKENS = re.compile(rb'"(?:[^"\\]|\\.)*"|[\[\]{}]')


def parse(body: bytes) -> Any:
    """Parse JSON with integers of any length. In an answer that is nested too deeply for Python, the innermost values become None."""
    try:
        return json.loads(body, parse_int=_integer)
    except RecursionError:
        return json.loads(_shallow(body), parse_int=_integer)


def content(answer: dict[str, Any]) -> bytes | None:
    """Return the payload in an answer, or None if it has none."""
    if "data_base64" in answer:
        return b64decode(answer["data_base64"])
    return str(answer["data"]).encode() if "data" in answer else None


def _integer(digits: str) -> int:
    try:
        return int(digits)
    except ValueError:  # over sys.get_int_max_str_digits()
        return int(Decimal(digits))


def _shallow(body: bytes) -> bytes:
    kept = []
    depth = start = 0
    for token in _TOKENS.finditer(body):
        if token[0] in (b"[", b"{"):
            depth += 1
            if depth == MAX_DEPTH + 1:
                kept += [body[start : token.start()], b"null"]
        elif token[0] in (b"]", b"}"):
            if depth == MAX_DEPTH + 1:
                start = token.end()
            depth -= 1
    return b"".join([*kept, body[start:]])
