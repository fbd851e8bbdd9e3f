"""Steps in memory, for :mod:`fairlead_client.testing`, with the limits of a queue that has ``steps: true``."""

from __future__ import annotations

import json
import threading
import time
from datetime import datetime, timezone
from typing import Any

from .errors import FairleadError
from .messages import written
from .step_store import MAX_NAME, MAX_VALUE

MAX_STEPS = 1000
MAX_BYTES = 1 << 20  # the default of steps.max_bytes


class MemoryStore:
    """The steps of one job, in the dictionary ``values``. As the store of a test's message, it ends every sleep at once."""

    def __init__(self, values: dict[str, Any], *, max_bytes: int = MAX_BYTES, give_way: bool = False) -> None:
        self._max_bytes = max_bytes
        self._give_way = give_way
        self._lock = threading.Lock()  # guards what follows
        self._values = values
        self._times = dict.fromkeys(values, datetime.now(timezone.utc))
        self._bytes = sum(len(json.dumps(value, ensure_ascii=False, separators=(",", ":")).encode()) for value in values.values())

    def read(self) -> dict[str, Any]:
        with self._lock:
            return dict(_copy(self._values))

    def put(self, name: str, value: str) -> Any:
        size = len(value.encode())
        with self._lock:
            if name not in self._values:
                self._check(name, size)
                self._values[name], self._times[name] = json.loads(value), datetime.now(timezone.utc)
                self._bytes += size
            return _copy(self._values[name])

    def give_way(self) -> bool:
        return self._give_way

    def now(self) -> float:
        return time.time()

    def time_until(self, moment: float) -> float:
        return 0

    def view(self, *, values: bool) -> list[dict[str, Any]]:
        """Return the steps as an agent writes them, the oldest first."""
        with self._lock:
            return [{"name": name, "at": written(at), **({"value": self._values[name]} if values else {})} for name, at in self._times.items()]

    def _check(self, name: str, size: int) -> None:
        limits = {
            "bytes in a step's name": (len(name.encode()), MAX_NAME),
            "bytes in a step's value": (size, MAX_VALUE),
            "steps": (len(self._values) + 1, MAX_STEPS),
            "bytes in all its steps": (self._bytes + size, self._max_bytes),
        }
        for what, (amount, limit) in limits.items():
            if amount > limit:
                raise FairleadError("payload_too_large", f"the job would have {amount} {what}, but the limit is {limit}", status=413)


def _copy(value: Any) -> Any:
    return json.loads(json.dumps(value))
