"""The agent's calls for the steps of one running job."""

from __future__ import annotations

import time
from typing import Any, Protocol
from urllib.parse import quote

from .answers import parse
from .connection import shared
from .errors import FairleadError, spelled
from .messages import Message
from .outages import repeat

MAX_NAME = 128  # bytes
MAX_VALUE = 256 << 10  # bytes of JSON


class Store(Protocol):
    """Where a job's steps are kept. Its methods block, and several threads may call them."""

    def read(self) -> list[dict[str, Any]]:
        """Return the stored steps and outcomes as an agent writes them, the oldest first. It can raise FairleadError."""

    def put(self, name: str, value: str, cost: int | None = None) -> Any:
        """Store JSON text unless the step exists. Return the stored value, or raise FairleadError."""

    def charge(self, name: str, cost: int) -> bool:
        """Pay a new step's declared cost, and report whether the budgets have allowed it. It can raise FairleadError."""

    def wait(self, name: str, timeout: float) -> dict[str, Any]:
        """Return the state of a wait for a signal, which has ``value``, ``timed_out`` or ``until``. It can raise FairleadError."""

    def give_way(self) -> bool:
        """Ask whether the job should give up its slot. It raises nothing."""

    def now(self) -> float:
        """Return the Unix time on the clock that sleeps use."""

    def time_until(self, moment: float) -> float:
        """Return the seconds that a sleep until this Unix time still lasts."""


class AgentStore:
    """The store behind the agent's socket. It repeats a call through an outage, until the job is revoked."""

    def __init__(self, socket: str, message: Message) -> None:
        self._socket = socket
        self._message = message
        self._path = f"/v1/messages/{quote(message.token, safe='')}"
        self._outcomes: dict[str, Any] = {}  # of the waits that were decided when the steps were read

    def read(self) -> list[dict[str, Any]]:
        steps = [parse(line) for line in self._call("GET", "steps", headers={"Fairlead-Signals": "true"}).splitlines()]
        self._outcomes.update((step["name"], step["value"]) for step in steps if step.get("signal"))
        return steps

    def put(self, name: str, value: str, cost: int | None = None) -> Any:
        query = "" if cost is None else f"?cost={cost}"
        return parse(self._call("PUT", f"steps/{quote(name, safe='')}{query}", value.encode()))

    def charge(self, name: str, cost: int) -> bool:
        return parse(self._call("POST", f"steps/{quote(name, safe='')}/charge?cost={cost}"))["charged"] is True

    def wait(self, name: str, timeout: float) -> dict[str, Any]:
        if name in self._outcomes:
            return {"timed_out": True} if self._outcomes[name] is None else {"value": self._outcomes[name]}
        return dict(parse(self._call("POST", f"signals/{quote(name, safe='')}/wait?timeout={spelled(timeout)}")))

    def give_way(self) -> bool:
        try:
            return parse(shared(self._socket).call_once("POST", f"{self._path}/give-way"))["give_way"] is True
        except (FairleadError, ValueError, KeyError, TypeError):
            return False

    def now(self) -> float:
        # Only FakeAgent sends this field. It ends snoozes at once, and reports how much time it has skipped.
        return time.time() + float(self._message._delivery.get("skipped_seconds", 0))

    def time_until(self, moment: float) -> float:
        return max(moment - self.now(), 0)

    def _call(self, method: str, path: str, body: bytes = b"", headers: dict[str, str] | None = None) -> bytes:
        return repeat(lambda: shared(self._socket).call_once(method, f"{self._path}/{path}", body, headers or {}), self._outlasts)

    def _outlasts(self, error: FairleadError) -> bool:
        temporary = error.code in ("no_agent", "outcome_unknown") or error.status in (503, 504)
        return temporary and not self._message.revoked_reason
