"""Schedules: jobs that the agent publishes again and again."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime, tzinfo
from typing import Any, Literal
from urllib.parse import quote, urlencode

from .answers import parse
from .connection import queue_path, shared
from .errors import Duration, FairleadError
from .messages import moment
from .publishing import request_headers
from .values import ANY_TENANT, AnyTenant, Name, Payload, draft, duration_text, tenant_filter, text


@dataclass(frozen=True)
class Schedule:
    """A schedule, and how far it has come."""

    queue: str
    name: str
    key: str = ""
    cron: str = ""
    timezone: str = ""
    every: str = ""  #: such as "10m0s"
    kind: str = ""
    dedup: str = ""
    next_at: datetime | None = None
    last_at: datetime | None = None  #: the latest tick that has published a job
    last_error: str = ""  #: why the latest tick could not be published
    from_config: bool = False  #: it is in the agent's configuration file, and can be changed only there
    options: dict[str, str] = field(default_factory=dict)  #: the headers of its publish, by their names in lower case
    data: bytes | None = None  #: the payload; only ``FakeAgent.schedules`` has it


def schedule(
    queue: str,
    name: Name,
    data: Payload = b"",
    *,
    key: Name | None = "",
    cron: str | None = None,
    timezone: str | tzinfo | None = None,
    every: Duration | None = None,
    dedup: Literal["window", "unfinished", "none"] | None = None,
    headers: Mapping[str, str] | None = None,
    socket: str | None = None,
    **options: Any,
) -> Schedule:
    """Create or replace the schedule with this name of the tenant ``key``. The queue needs ``limits.max_schedules_per_key``.

    Give either ``cron``, such as ``"0 8 * * 1"``, with an optional ``timezone``, or ``every``. Each tick publishes ``data`` with the
    ``options`` of :func:`publish`, except ``id``, ``delay``, ``at`` and ``replace``. With ``dedup="unfinished"``, a tick is skipped while
    the previous job has not ended. Calling it again with the same times moves no tick, so every process may do it at its start.
    """
    body, fields, own = draft(data, headers, key=key, dedup=dedup, **options)
    if cron is not None:
        fields["cron"] = " ".join(cron.split())
    if timezone is not None:
        fields["timezone"] = str(timezone)
    if every is not None:
        fields["every"] = duration_text("every", every)
    return read_schedule(parse(shared(socket).call("PUT", _path(queue, name), body, request_headers(fields, own))))


def unschedule(queue: str, name: Name, *, key: Name | None = "", socket: str | None = None) -> bool:
    """Delete a tenant's schedule, and return whether there was one. The jobs that it has published stay."""
    query = urlencode({"key": "" if key is None else text("key", key)})
    try:
        shared(socket).call("DELETE", f"{_path(queue, name)}?{query}")
    except FairleadError as error:
        if error.code != "unknown_schedule":
            raise
        return False
    return True


def schedules(queue: str, *, key: Name | AnyTenant | None = ANY_TENANT, socket: str | None = None) -> Iterator[Schedule]:
    """Yield the schedules of a queue or of one tenant, including those of the configuration file. It fetches pages as needed.

    ``key=None`` means the schedules that have no key.
    """
    query = tenant_filter(key)
    while True:
        page = parse(shared(socket).call("GET", f"{queue_path(queue)}/schedules?{urlencode(query)}"))
        yield from map(read_schedule, page["schedules"])
        if not page.get("next"):
            return
        query["after"] = page["next"]


def read_schedule(answer: Mapping[str, Any]) -> Schedule:
    """Build a schedule from the agent's JSON."""
    known = {name: answer[name] for name in ("key", "cron", "timezone", "every", "kind", "dedup", "last_error", "options") if name in answer}
    known.update((name, moment(answer[name])) for name in ("next_at", "last_at") if answer.get(name))
    return Schedule(answer["queue"], answer["name"], from_config=answer.get("from") == "config", **known)


def _path(queue: str, name: Name) -> str:
    written = text("name", name)
    if not written:
        raise ValueError("a schedule needs a name")
    return f"{queue_path(queue)}/schedules/{quote(written, safe='')}"
