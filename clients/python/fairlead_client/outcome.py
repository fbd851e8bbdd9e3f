"""How the end of a handler becomes a settlement."""

from __future__ import annotations

import inspect
import logging
import os
import traceback

from .errors import Reject, RetryAfter, Snooze, spelled
from .messages import Message
from .reports import MAX_OUTPUT, encode
from .settling import Settlement

log = logging.getLogger("fairlead_client")

MAX_REASON = 1000  # bytes: every agent keeps 1 KiB
MAX_SUMMARY = 500  # bytes of it for the exception's text, if there is a traceback
MAX_FRAMES = 12
TRACEBACK = "\nTraceback (most recent call last):\n"


def settlement(message: Message, problem: BaseException | None) -> Settlement:
    """Return what the agent is told of a message whose handler has ended. It never raises."""
    try:
        verdict = _verdict(message, problem)
    except BaseException as broken:  # an exception's methods, and an output's, are the handler's code too
        reason = f"{type(broken if problem is None else problem).__name__}, which cannot be described"
        log.error("%r failed: %s", message, reason)
        verdict = {"result": "nack", "reason": reason}
    if message._corrected:
        verdict["cost"] = message.cost
    return {"token": message.token, **verdict}


def _verdict(message: Message, problem: BaseException | None) -> Settlement:
    if problem is None:
        if message.output is None or not inspect.isawaitable(message.output):
            return _ack(message)
        problem = TypeError("output is something to await, so its work may not be done: await it first")
    reason = _cut(str(problem), MAX_REASON)
    if isinstance(problem, Reject):
        return {"result": "reject", "reason": reason}
    if isinstance(problem, Snooze):
        log.info("%r is snoozed: %s", message, reason)
        return {"result": "snooze", "delay": spelled(problem.delay), "reason": reason, "scope": problem.scope}
    if isinstance(problem, RetryAfter):
        if message.attempt == message.max_attempts:
            log.warning("%r has used its last attempt on RetryAfter; Snooze waits without using one", message)
        return {"result": "nack", "delay": spelled(problem.delay), "reason": reason}
    if not message.revoked_reason:
        log.error("%r failed", message, exc_info=problem)
    return {"result": "nack", "reason": _with_traceback(f"{type(problem).__name__}: {reason}", problem)}


def _ack(message: Message) -> Settlement:
    if message.output is None:
        return {"result": "ack"}
    try:
        return {"result": "ack", "output": encode("output", message.output, MAX_OUTPUT)}
    except ValueError as problem:
        log.warning("%r is done, but its output is dropped: %s", message, problem)
        return {"result": "ack", "output_dropped": True}


def _with_traceback(summary: str, problem: BaseException) -> str:
    """Append as many of the innermost frames as fit, without this package's own."""
    here = os.path.dirname(__file__)
    frames = [frame for frame in traceback.extract_tb(problem.__traceback__, -MAX_FRAMES) if os.path.dirname(frame.filename) != here]
    if not frames:
        return _cut(summary, MAX_REASON)
    head = _cut(summary, MAX_SUMMARY) + TRACEBACK
    lines = [f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}\n    {frame.line}'.rstrip() for frame in frames]
    while len(lines) > 1 and len((head + "\n".join(lines)).encode(errors="replace")) > MAX_REASON:
        del lines[0]
    return _cut(head + "\n".join(lines), MAX_REASON)


def _cut(text: str, size: int) -> str:
    return text[:size].encode(errors="replace")[:size].decode(errors="ignore")
