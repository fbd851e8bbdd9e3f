"""The wait between attempts to reach the agent."""

from __future__ import annotations

import time


class Pause:
    """The growing pause between attempts."""

    def __init__(self) -> None:
        self._next = 0.05

    def take(self) -> None:
        time.sleep(self._next)
        self._next = min(self._next * 2, 1.0)

    def over(self) -> None:
        self._next = 0.05
