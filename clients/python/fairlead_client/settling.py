"""Sending settlements to agents of any version."""

from __future__ import annotations

import json
import logging
from typing import Any

from .connection import Connection
from .errors import FairleadError, seconds, spelled

log = logging.getLogger("fairlead_client")

Settlement = dict[str, Any]
"""An entry of a settle request. Its ``output`` and ``progress`` are JSON text already."""

OWN_SNOOZE = "own_snooze"
"""Marks a pause that the handler has raised as a Snooze. This member is not sent."""

LIST = 160
"""Settlements in a request: with the longest reasons, all of them escaped, it stays below the 4 MiB that the agent takes."""

LINGER = 0.001
"""Seconds that a settlement waits for other handlers to end, so that many quick jobs cost one request."""

MAX_REQUEST = 2 << 20  # bytes: half of what the agent takes
OLDER_MAX_DELAY = 365 * 86400  # seconds: the limit of an agent up to 0.8.0


class Settler:
    """Sends lists of settlements over a connection of its own, for one thread."""

    def __init__(self, path: str) -> None:
        self._connection = Connection(path)
        self._warned = False

    def close(self) -> None:
        self._connection.close()

    def ask(self, settlements: list[Settlement]) -> list[str]:
        """Return the status of each settlement: unavailable, when the agent is.

        An agent refuses a whole list for one entry: an older one knows no pause, snooze, cost, output or progress. The list is then split,
        and only an entry that is refused by itself is reduced to what every agent takes.
        """
        body = encode(settlements)
        if len(body) > MAX_REQUEST and len(settlements) > 1:
            return self._ask_halves(settlements)
        try:
            return [result["status"] for result in json.loads(self._connection.call("POST", "/v1/settle", body))["results"]]
        except FairleadError as refused:
            if refused.status == 400 and any("cause" in one for one in settlements):  # an agent up to 0.7.0 may well accept the rest
                return self.ask([{name: value for name, value in one.items() if name != "cause"} for one in settlements])
            if refused.status not in (400, 413) or settlements == [_basic(settlements[0])]:
                return [refused.code if 400 <= refused.status < 500 else "unavailable"] * len(settlements)
            if len(settlements) > 1:
                return self._ask_halves(settlements)
            if not self._warned:
                self._warned = True
                log.warning("%s. The agent may need an upgrade; resending without cost, output and progress. "
                            "A delay is cut to a year. A pause becomes a plain snooze. Any other snooze gets a narrower scope or becomes a retry", refused)
            return self.ask([_basic(settlements[0])])

    def _ask_halves(self, settlements: list[Settlement]) -> list[str]:
        half = len(settlements) // 2
        return self.ask(settlements[:half]) + self.ask(settlements[half:])


def _basic(settlement: Settlement) -> Settlement:
    if seconds(settlement.get("delay", 0)) > OLDER_MAX_DELAY:  # a job that sleeps or waits then pauses again for the rest
        return {**settlement, "delay": spelled(OLDER_MAX_DELAY)}
    if "pause" in settlement:  # an agent without pauses charges every run, so only the last run of a job with steps should pay
        plain = {name: value for name, value in settlement.items() if name not in ("pause", "no_work", "progress", OWN_SNOOZE)}
        return plain if OWN_SNOOZE in settlement else {"cost": 0, **plain}
    if settlement.get("scope") == "queue":  # the snooze of a tenant comes first: it still uses no attempt
        return {**settlement, "scope": "key"}
    basic = {name: settlement[name] for name in ("token", "result", "delay", "reason", "lease") if name in settlement}
    if basic["result"] == "snooze":
        basic["result"] = "nack"
    return basic


def encode(settlements: list[Settlement]) -> bytes:
    """Return the body of a settle request, or of a pull that carries these settlements."""
    if not any("output" in one or "progress" in one or OWN_SNOOZE in one for one in settlements):
        return json.dumps(settlements, separators=(",", ":")).encode()
    entries = (
        ",".join(f'"{name}":{value if name in ("output", "progress") else json.dumps(value)}' for name, value in one.items() if name != OWN_SNOOZE)
        for one in settlements
    )
    return ("[{" + "},{".join(entries) + "}]").encode()
