"""Gives each job a copy of the Sentry scope in which its worker was started, with a trace of its own.

A job's context starts empty, so its events would lack the tags that the app has set at its start. Nothing here imports Sentry: it acts
only in a process that has.
"""

from __future__ import annotations

import sys
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Callable

Scopes = Callable[[], AbstractContextManager[object]]


def job_scopes() -> Scopes:
    """Return the function whose result a job enters. Call it in the context that starts the worker."""
    sdk: Any = sys.modules.get("sentry_sdk")
    try:
        shared = sdk.get_isolation_scope()
        use: Callable[[object], AbstractContextManager[object]] = sdk.scope.use_isolation_scope
    except AttributeError:  # Sentry is not imported, or is too old
        return nullcontext

    def enter() -> AbstractContextManager[object]:
        scope = shared.fork()
        scope.set_new_propagation_context()  # a fork would share the worker's trace, and that trace's sampling decision
        return use(scope)

    return enter
