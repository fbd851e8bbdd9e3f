"""How long tasks wait for an agent, or its NATS, that is away."""

from __future__ import annotations

import time
from typing import Callable

from ..django_outbox.fallback import is_temporary
from ..errors import FairleadError
from ..outages import pause

RETRY_PAUSE = 0.1  # seconds
MAX_WASTED = 1.0  # seconds that the last tries of tasks may take to fail in an outage, before no further task is sent


def is_outage(error: BaseException) -> bool:
    """Report whether the agent or NATS is away. A full store has a reason, and may still take a smaller task."""
    return isinstance(error, FairleadError) and is_temporary(error) and not error.reason


class Patience:
    """The tasks that share this share one timeout. Once it is used up, each gets a single try, or none if tries are slow to fail."""

    def __init__(self) -> None:
        self._waited = 0.0  # seconds for which tasks were retried in vain
        self._wasted = 0.0  # seconds that the last tries of tasks took to fail in an outage
        self._last_try = 0.0  # the same for the current task

    def keep_trying(self, call: Callable[[], None], timeout: float) -> None:
        """Make a call until the agent has answered or the time is up."""
        began = time.monotonic()
        end, unknown = began + timeout - self._waited, None
        try:
            while True:
                try:
                    return call()
                except FairleadError as error:
                    unknown = error if error.code == "outcome_unknown" else unknown
                    if is_temporary(error):
                        if time.monotonic() < end and pause(RETRY_PAUSE):
                            continue
                        self._waited += time.monotonic() - began
                    raise (unknown or error) from None  # a later refusal does not prove that nothing was stored
        finally:
            self._wasted, self._last_try = self._wasted + self._last_try, 0.0

    def try_once(self, publish: Callable[[], object]) -> None:
        """Make one try inside :meth:`keep_trying`. If it is not worth the wait, raise an error that lets an outbox take the task."""
        if self._wasted > MAX_WASTED:
            raise FairleadError("not_sent", "an earlier task of the commit has waited in vain for the agent or NATS", status=503)
        began, self._last_try = time.monotonic(), 0.0
        try:
            publish()
        except FairleadError as error:
            if is_outage(error):
                self._last_try = time.monotonic() - began
            raise
