"""Sending settlements to the agent."""

from __future__ import annotations

import json
import logging
from typing import Any

from .connection import Connection
from .errors import FairleadError

log = logging.getLogger("fairlead_client")

Settlement = dict[str, Any]
"""An entry of a settle request. Its ``output`` and ``progress`` are JSON text already."""

LIST = 160
"""Settlements in a request: with the longest reasons, all of them escaped, it stays below the 4 MiB that the agent takes."""

LINGER = 0.001
"""Seconds that a settlement waits for other handlers to end, so that many quick jobs cost one request."""

MAX_REQUEST = 2 << 20  # bytes: half of what the agent takes


class Settler:
    """Sends lists of settlements over a connection of its own, for one thread."""

    def __init__(self, path: str) -> None:
        self._connection = Connection(path)

    def close(self) -> None:
        self._connection.close()

    def ask(self, settlements: list[Settlement]) -> list[str]:
        """Return the status of each settlement: unavailable, when the agent is.

        Invalid entries are sent again without the others, and a list that is refused is split. An ack that is refused alone loses its
        output, because the job is done all the same.
        """
        body = encode(settlements)
        if len(body) > MAX_REQUEST and len(settlements) > 1:
            return self._ask_halves(settlements)
        try:
            statuses = [result["status"] for result in json.loads(self._connection.call("POST", "/v1/settle", body))["results"]]
        except FairleadError as refused:
            if refused.status in (400, 413) and len(settlements) > 1:
                return self._ask_halves(settlements)
            if refused.status in (400, 413) and "output" in settlements[0]:
                log.warning("a job's output is dropped, because the agent has refused it: %s", refused)
                rest = {name: value for name, value in settlements[0].items() if name != "output"}
                return self.ask([{**rest, "output_dropped": True}])
            return [refused.code if 400 <= refused.status < 500 else "unavailable"] * len(settlements)
        if len(settlements) == 1:
            return statuses
        return [self.ask([one])[0] if status == "invalid" else status for one, status in zip(settlements, statuses, strict=True)]

    def _ask_halves(self, settlements: list[Settlement]) -> list[str]:
        half = len(settlements) // 2
        return self.ask(settlements[:half]) + self.ask(settlements[half:])


def encode(settlements: list[Settlement]) -> bytes:
    """Return the body of a settle request, or of a pull that carries these settlements."""
    if not any("output" in one or "progress" in one for one in settlements):
        return json.dumps(settlements, separators=(",", ":")).encode()
    entries = (
        ",".join(f'"{name}":{value if name in ("output", "progress") else json.dumps(value)}' for name, value in one.items())
        for one in settlements
    )
    return ("[{" + "},{".join(entries) + "}]").encode()
