"""Describes an exception within the size of a reason, keeping what helps most to find its cause."""

from __future__ import annotations

import os
import traceback
from contextlib import suppress
from itertools import groupby
from typing import NamedTuple

MAX_REASON = 4096  # bytes that an agent keeps
MAX_SUMMARY = 1000  # bytes of it for the exception's text, if there is more to tell
MAX_PART = 300  # bytes for a cause's text, or for a frame
MAX_CAUSES = 6
TRACEBACK = "\nTraceback (most recent call last):\n"

# What is kept first when not everything fits.
_TITLE, _INNERMOST, _APP, _LIBRARY = range(4)
_GAP = "  ... {} frames left out"


class _Line(NamedTuple):
    rank: int
    depth: int  #: frames between it and the raise
    text: str


def describe(problem: BaseException, name: str = "") -> str:
    """Return an exception's text and frames, followed by those of its causes and of a group's members. ``name`` stands for its class."""
    lines = _lines(problem)
    if not lines:
        return cut(_title(problem, name), MAX_REASON)
    head = cut(_title(problem, name), MAX_SUMMARY) + TRACEBACK
    return head + _fit(lines, MAX_REASON - len(head.encode()))


def describe_verdict(verdict: BaseException) -> str:
    """Return the whole text of a Reject or a RetryAfter. If it was raised ``from`` another exception, add the frames and causes that fit."""
    text = cut(str(verdict), MAX_REASON)
    with suppress(Exception):  # a cause that cannot be described must not undo the verdict
        if verdict.__cause__ is not None and (trace := _fit(_lines(verdict), MAX_REASON - len((text + TRACEBACK).encode()))):
            return text + TRACEBACK + trace
    return text


def cut(text: str, size: int) -> str:
    """Return at most so many bytes of a text, as valid UTF-8."""
    return text[:size].encode(errors="replace")[:size].decode(errors="ignore")


def members(problem: BaseException) -> list[BaseException]:
    """Return what an exception group holds."""
    return list(problem.exceptions) if isinstance(problem, BaseExceptionGroup) else []


def _title(problem: BaseException, name: str = "") -> str:
    return f"{name or type(problem).__name__}: {problem}"


def _lines(problem: BaseException) -> list[_Line]:
    lines = _frames(problem)
    causes = _causes(problem)
    if len(causes) > MAX_CAUSES:
        causes[MAX_CAUSES - 1 : -1] = []  # the last is the root
    for relation, cause in causes:
        lines += [_Line(_TITLE, 0, cut(f"{relation} {_title(cause)}", MAX_PART)), *_frames(cause)]
    return lines


def _causes(problem: BaseException) -> list[tuple[str, BaseException]]:
    found = [("", problem)]
    seen = {id(problem)}
    for _, one in found:  # it grows meanwhile
        linked: list[tuple[str, BaseException | None]] = [("Contains", member) for member in members(one)]
        linked.append(("Caused by", one.__cause__) if one.__suppress_context__ else ("While handling", one.__context__))
        for relation, other in linked:
            if other is not None and id(other) not in seen:
                seen.add(id(other))
                found.append((relation, other))
    return found[1:]


def _frames(problem: BaseException) -> list[_Line]:
    """Return the frames outside this package, the innermost last."""
    here = os.path.dirname(__file__)
    frames = [frame for frame in traceback.extract_tb(problem.__traceback__) if not frame.filename.startswith(here + os.sep)]
    standard = os.path.dirname(traceback.extract_tb.__code__.co_filename) + os.sep  # the first use of sysconfig is not safe in threads
    lines = []
    app_seen = False
    for depth, frame in enumerate(reversed(frames)):
        library = frame.filename.startswith(standard) or "-packages/" in frame.filename
        innermost = depth == 0 or not library and not app_seen
        app_seen = app_seen or not library
        text = f'  File "{frame.filename}", line {frame.lineno}, in {frame.name}\n    {frame.line}'.rstrip()
        lines.append(_Line(_INNERMOST if innermost else _LIBRARY if library else _APP, depth, cut(text, MAX_PART)))
    return lines[::-1]


def _fit(lines: list[_Line], room: int) -> str:
    """Join the most useful lines that fit, in their order, and count the frames between them."""
    kept: set[int] = set()
    fitting = ""
    for index in sorted(range(len(lines)), key=lambda i: lines[i][:2]):
        kept.add(index)
        parts = []
        for shown, group in groupby(range(len(lines)), kept.__contains__):
            texts = [lines[i].text for i in group]
            parts += texts if shown else [_GAP.format(len(texts))]
        text = "\n".join(parts)
        if len(text.encode()) > room:
            break
        fitting = text
    return fitting
