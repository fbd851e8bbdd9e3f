"""Steps in memory, for :mod:`fairlead_client.testing`, with the limits of a queue that has ``steps: true``."""

from __future__ import annotations

import json
import threading
import time
from datetime import datetime, timedelta, timezone
from typing import Any

from .errors import FairleadError
from .messages import written
from .step_store import MAX_NAME, MAX_VALUE

MAX_STEPS = 1000
MAX_BYTES = 1 << 20  # the default of steps.max_bytes


class MemoryStore:
    """The steps of one job, in the dictionary ``values``. As the store of a test's message, it ends every sleep and wait at once."""

    def __init__(self, values: dict[str, Any], *, max_bytes: int = MAX_BYTES, give_way: bool = False) -> None:
        self.skipped_seconds = 0.0  #: the total of the job's snoozes, which have ended at once; its steps are stored that much later
        self._max_bytes = max_bytes
        self._give_way = give_way
        self._lock = threading.Lock()  # guards what follows
        self._values = values
        self._signals: dict[str, Any] = {}  # the outcomes of waits; None is a timeout
        self._entries: list[dict[str, Any]] = [{"name": name, "at": _now()} for name in values]  # of both, the oldest first
        self._bytes = sum(len(json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()) for value in values.values())

    def read(self) -> list[dict[str, Any]]:
        with self._lock:  # without times, because a test's message has no order to keep
            return [{"name": name, "value": value} for name, value in _copy(self._values).items()]

    def put(self, name: str, value: str, cost: int | None = None) -> Any:
        return self._add({"name": name} if cost is None else {"name": name, "cost": cost}, value)

    def charge(self, name: str, cost: int) -> bool:
        return True

    def wait(self, name: str, timeout: float) -> dict[str, Any]:
        value = self.decide(name, "null")
        return {"timed_out": True} if value is None else {"value": value}

    def decide(self, name: str, value: str) -> Any:
        """Store JSON text as the outcome of a wait, unless it has one. Return the outcome that counts."""
        return self._add({"name": name, "signal": True}, value)

    def is_decided(self, name: str) -> bool:
        with self._lock:
            return name in self._signals

    def give_way(self) -> bool:
        return self._give_way

    def now(self) -> float:
        return time.time()

    def time_until(self, moment: float) -> float:
        return 0

    def view(self, *, values: bool) -> list[dict[str, Any]]:
        """Return the steps as an agent writes them, the oldest first."""
        with self._lock:
            return [{**entry, "value": self._table(entry)[entry["name"]]} if values else dict(entry) for entry in self._entries]

    def _table(self, entry: dict[str, Any]) -> dict[str, Any]:
        return self._signals if "signal" in entry else self._values

    def _add(self, entry: dict[str, Any], value: str) -> Any:
        name, size, table = entry["name"], len(value.encode()), self._table(entry)
        with self._lock:
            if name not in table:
                self._check(name, size)
                table[name] = json.loads(value)
                self._entries.append({**entry, "at": _now(self.skipped_seconds)})
                self._bytes += size
            return _copy(table[name])

    def _check(self, name: str, size: int) -> None:
        limits = {
            "bytes in a step's name": (len(name.encode()), MAX_NAME),
            "bytes in a step's value": (size, MAX_VALUE),
            "steps": (len(self._entries) + 1, MAX_STEPS),
            "bytes in all its steps": (self._bytes + size, self._max_bytes),
        }
        for what, (amount, limit) in limits.items():
            if amount > limit:
                raise FairleadError("payload_too_large", f"the job would have {amount} {what}, but the limit is {limit}", status=413)


def _now(skipped_seconds: float = 0) -> str:
    return written(datetime.now(timezone.utc) + timedelta(seconds=skipped_seconds))


def _copy(value: Any) -> Any:
    return json.loads(json.dumps(value))
