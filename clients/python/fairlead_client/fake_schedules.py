"""The schedules of :class:`fairlead_client.testing.FakeAgent`, which records them and publishes nothing."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any
from urllib.parse import unquote

from .errors import FairleadError
from .fake_jobs import read_lock
from .scheduling import Schedule, read_schedule

MAX_PAYLOAD = 16 << 10  # bytes
_OWN = ("cron", "timezone", "every", "dedup")  # headers about the schedule, and not about its jobs
_REFUSED = ("id", "delay", "at", "replace")


class Schedules:
    """Schedules by queue, tenant and name. The caller holds the agent's lock."""

    def __init__(self) -> None:
        self._stored: dict[tuple[str, str, str], tuple[dict[str, Any], bytes]] = {}

    def all(self) -> list[Schedule]:
        return [replace(read_schedule(shown), data=data) for _, (shown, data) in sorted(self._stored.items())]

    def put(self, queue: str, name: str, data: bytes, headers: Mapping[str, str]) -> dict[str, Any]:
        options = {header: value for header, value in headers.items() if header.startswith("fairlead-") or header == "content-type"}
        key = unquote(options.pop("fairlead-key", ""))
        own = {option: options.pop(f"fairlead-{option}", "") for option in _OWN}
        if bool(own["cron"]) == bool(own["every"]):
            raise FairleadError("bad_request", "give either cron or every", status=400)
        if any(f"fairlead-{option}" in options for option in _REFUSED):
            raise FairleadError("bad_request", f"a schedule cannot have {', '.join(_REFUSED)}", status=400)
        if len(data) > MAX_PAYLOAD:
            raise FairleadError("payload_too_large", f"the payload of a schedule is limited to {MAX_PAYLOAD} bytes", status=413)
        read_lock(headers)
        shown = {"queue": queue, "name": name, "key": key, "kind": options.get("fairlead-kind", ""), "options": options, **own}
        self._stored[queue, key, name] = shown, data
        return shown

    def delete(self, queue: str, name: str, key: str) -> None:
        if self._stored.pop((queue, key, name), None) is None:
            raise FairleadError("unknown_schedule", f"queue {queue} has no schedule {name!r}", status=404)

    def page(self, queue: str, key: str | None) -> dict[str, Any]:
        found = [shown for _, (shown, _) in sorted(self._stored.items()) if shown["queue"] == queue and key in (None, shown["key"])]
        return {"schedules": found}
