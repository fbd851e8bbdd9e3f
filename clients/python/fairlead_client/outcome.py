"""How the end of a handler becomes a settlement."""

from __future__ import annotations

import inspect
import logging
from typing import Any

from . import failure_log
from .errors import SCOPES, Paused, Reject, RetryAfter, spelled
from .failure import MAX_REASON, TRACEBACK, cut, describe, describe_verdict, members
from .messages import Message
from .reports import MAX_OUTPUT, encode
from .settling import Settlement

log = logging.getLogger("fairlead_client")

VERDICTS = ("Snooze", "RetryAfter", "Reject")  # the weakest first
MAX_WRAPPERS = 16  # causes can form a ring
CAUSE = "_fairlead_cause"  # an attribute of exceptions
LOGGED = "_fairlead_logged"  # an attribute of a verdict whose error a framework has logged already, with its traceback


def settlement(message: Message, problem: BaseException | None) -> Settlement:
    """Return what the agent is told of a message whose handler has ended. It never raises."""
    try:
        # Middleware may have swallowed or replaced what the steps raised.
        verdict = _verdict(message, problem if message._steps is None else message._steps.outcome(problem))
    except BaseException as broken:  # an exception's methods, and an output's, are the handler's code too
        reason = f"{type(broken if problem is None else problem).__name__}, which cannot be described"
        _report(message, reason)
        verdict = {"result": "nack", "reason": reason}
    if verdict["result"] == "nack":  # the job keeps its own error as the reason, and a delay that its handler has chosen
        if isinstance(message._on_failure, Reject):
            verdict = {"result": "reject", "reason": verdict["reason"], "cause": verdict.get("cause", "error")}
        elif isinstance(message._on_failure, RetryAfter):
            verdict.setdefault("delay", spelled(message._on_failure.delay))
    if message._corrected:
        verdict["cost"] = message.cost
    return {"token": message.token, **verdict}


def requested(problem: BaseException) -> tuple[str, float]:
    """Return the name of the verdict in an exception and its delay, or "" and 0 if it is a plain failure."""
    if isinstance(problem, Paused):
        return "Snooze", problem.delay
    verdict = _unwrap(problem)
    return ("", 0) if verdict is None else (_kind(verdict), getattr(verdict, "delay", 0))


def with_cause(problem: BaseException, cause: str) -> BaseException:
    """Mark an exception with the cause that its settlement reports: "error", "unknown_kind" or "invalid_payload". Return the exception."""
    vars(problem)[CAUSE] = cause
    return problem


def _cause_field(problem: BaseException | None, wrappers: int) -> Settlement:
    """Return the settlement's field for the mark of an exception, which may be inside the given number of wrappers."""
    if problem is None or wrappers < 0:
        return {}
    return {"cause": vars(problem)[CAUSE]} if CAUSE in vars(problem) else _cause_field(problem.__cause__, wrappers - 1)


def _verdict(message: Message, problem: BaseException | None) -> Settlement:
    if problem is None:
        if message.output is None or not inspect.isawaitable(message.output):
            return _ack(message)
        problem = TypeError("output is an awaitable, which may not have finished: await it first")
    if isinstance(problem, Paused):
        log.info("%r is snoozed: %s", message, problem)
        return {"result": "snooze", "delay": spelled(problem.delay), "reason": problem.reason, **_pause_fields(message, own_snooze=False)}
    verdict = _unwrap(problem)
    if verdict is None:
        reason, cause = describe(problem), _cause_field(problem, MAX_WRAPPERS)
        _report(message, reason, logging.ERROR, problem, **cause)
        return {"result": "nack", "reason": reason, **cause}
    if _kind(verdict) == "Snooze":
        reason = cut(str(verdict), MAX_REASON)
        log.info("%r is snoozed: %s", message, reason)
        pause = _pause_fields(message, own_snooze=True) if verdict.scope == "job" and verdict.delay == 0 else {}
        return {"result": "snooze", "delay": spelled(verdict.delay), "reason": reason, **(pause or {"scope": verdict.scope})}
    reason, cause = describe_verdict(verdict), _cause_field(verdict, 0)
    rejected, last = _kind(verdict) == "Reject", message.attempt == message.max_attempts
    headline = reason.partition("\n")[0] or _kind(verdict)
    if last and not rejected:
        headline += "; it has used its last attempt on RetryAfter: use Snooze to wait without using an attempt"
    in_except = verdict.__context__ is not None and not verdict.__suppress_context__  # only the log has that exception
    meant = not cause and not in_except and TRACEBACK not in reason  # else an invalid payload or another exception is behind it
    if (rejected or last) and not meant and LOGGED not in vars(verdict):
        _report(message, headline, logging.ERROR, problem, **cause)
    else:
        unstored = in_except or verdict.__cause__ is not None and TRACEBACK not in reason  # a long text leaves no room for its cause
        _report(message, headline, logging.WARNING, problem if unstored else None, **cause)
    return {"result": "reject", "reason": reason, **cause} if rejected else {"result": "nack", "delay": spelled(verdict.delay), "reason": reason}


def _report(message: Message, reason: str, level: int = logging.ERROR, problem: BaseException | None = None, cause: str = "") -> None:
    if not message.revoked_reason:  # else the revocation has its line
        failure_log.report(message, reason, level, problem, cause)


def _pause_fields(message: Message, *, own_snooze: bool) -> Settlement:
    """Return what marks a snooze as a pause, with the run's latest progress. It is empty if the snooze is no pause."""
    fields = message._steps.pause_fields(own_snooze=own_snooze) if message._steps else {}
    return {**fields, "progress": message._progress_json} if fields and message._progress_json else fields


def _ack(message: Message) -> Settlement:
    if message.output is None:
        return {"result": "ack"}
    try:
        return {"result": "ack", "output": encode("output", message.output, MAX_OUTPUT)}
    except ValueError as problem:
        log.warning("%r is done, but its output is dropped: %s", message, problem)
        return {"result": "ack", "output_dropped": True}


def _kind(problem: BaseException) -> str:
    """Return the name of the verdict that an exception is, or "". Its class may come from another copy of this package."""
    for kind in type(problem).__mro__:
        if "_is_verdict" in vars(kind) and kind.__name__ in VERDICTS:
            return kind.__name__
    return ""


def _unwrap(problem: BaseException | None, depth: int = 0) -> Any:
    """Return the verdict that an exception is, was raised from, or holds as a group; else None.

    In a group a rejection wins. A delay counts only if no member is a real failure, which would otherwise never use an attempt.
    """
    if problem is None or depth > MAX_WRAPPERS:
        return None
    if _kind(problem):
        return problem
    found = [_unwrap(member, depth + 1) for member in members(problem)] or [_unwrap(problem.__cause__, depth + 1)]
    verdicts = [one for one in found if one is not None]
    strongest = max(verdicts, key=lambda one: (VERDICTS.index(_kind(one)), SCOPES.index(getattr(one, "scope", "job")), getattr(one, "delay", 0)), default=None)
    return strongest if len(verdicts) == len(found) or strongest is not None and _kind(strongest) == "Reject" else None
