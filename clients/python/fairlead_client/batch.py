"""Publishing many messages in few requests."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any, NamedTuple

from .connection import Pool, queue_path, shared
from .delivery import delivery_header
from .errors import FairleadError
from .outages import patiently
from .values import draft

LINES_PER_REQUEST = 1000


class BatchResult(NamedTuple):
    """What became of one message of a batch."""

    seq: int = 0  #: 0 if it is delayed or has failed
    duplicate: bool = False
    delayed: str = ""
    error: FairleadError | None = None  #: why it was not stored, or may not have been


def publish_batch(queue: str, messages: Iterable[Mapping[str, Any]], *, socket: str | None = None) -> list[BatchResult]:
    """Store messages, each a dict with ``data`` and any options of :func:`publish`, and return a result for each, in order.

    A message that the agent refuses fails alone: check each result's ``error``. An exception means that nothing was stored.
    """
    lines = [_line(index, message) for index, message in enumerate(messages)]
    results: list[BatchResult] = []
    pool = shared(socket)
    while len(results) < len(lines):
        end = min(len(results) + LINES_PER_REQUEST, len(lines))
        try:
            patiently(partial(_send, pool, queue, b"".join(lines[len(results) : end]), results), pool.path, repeatable=False)
            if len(results) < end:
                raise FairleadError("outcome_unknown", "the agent's answer ended early")
        except FairleadError as error:
            if not results and error.code != "outcome_unknown":
                raise
            unsent = FairleadError("not_sent", f"an earlier part of the batch failed: {error}")
            results += [BatchResult(error=error if index < end else unsent) for index in range(len(results), len(lines))]
    return results


def _send(pool: Pool, queue: str, body: bytes, results: list[BatchResult]) -> None:
    """Send one request, and add each result when it comes."""
    with pool.borrow() as connection:
        for answer in connection.lines(f"{queue_path(queue)}/batch", body, pool.offered(delivery_header())):
            results.append(_result(answer))


def _line(index: int, message: Mapping[str, Any]) -> bytes:
    try:
        data, fields, headers = draft(**message)
        return json.dumps({"data_base64": b64encode(data).decode(), "headers": headers, **fields}, ensure_ascii=False).encode() + b"\n"
    except TypeError as error:
        raise TypeError(f"messages[{index}]: {error}; write each job as {{'data': …, 'key': …}}") from None
    except ValueError as error:
        raise ValueError(f"messages[{index}]: {error}") from None


def _result(answer: dict[str, Any]) -> BatchResult:
    if error := answer.get("error"):
        return BatchResult(error=FairleadError(error["code"], error["message"], reason=error.get("reason", "")))
    return BatchResult(answer.get("seq", 0), answer["duplicate"], answer.get("delayed", ""))
