"""Finds the line at which a stuck handler waits."""

from __future__ import annotations

import logging
import sys
import traceback
from typing import Any

log = logging.getLogger("fairlead_client")


def of_thread(ident: int | None) -> str:
    """Return the stack of a thread, or "" if there is no such thread."""
    frame = sys._current_frames().get(ident or 0)
    return "".join(traceback.format_stack(frame)) if frame else ""


def of_coroutine(coroutine: Any) -> str:
    """Return the stack of a suspended coroutine, down to the innermost one that it awaits."""
    frames = []
    while frame := getattr(coroutine, "cr_frame", None):
        frames.append((frame, frame.f_lineno))
        coroutine = coroutine.cr_await
    return "".join(traceback.StackSummary.extract(iter(frames)).format())


def report(job: object, stack: str) -> None:
    """Log where a job's handler is stuck, unless the stack is empty."""
    if stack:
        log.error("the handler of %s is stuck here (most recent call last):\n%s", job, stack.rstrip())
