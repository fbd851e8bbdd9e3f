"""A job as a row of the table ``outbox``, which the app inserts within its own transaction."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Mapping
from typing import Any, NamedTuple

from .row_rules import check_job
from .values import Payload, draft

_SPACE = " \t"  # what HTTP removes around the value of a header


class OutboxRow(NamedTuple):
    """The values for ``insert into outbox (queue, tenant, payload, options)``. The last two are JSON text."""

    queue: str
    tenant: str
    payload: str  #: always ``null``: the data is in the options, where jsonb cannot change it
    options: str


def outbox_row(queue: str, data: Payload = b"", **options: Any) -> OutboxRow:
    """Return the row that becomes the job which :func:`publish` would store for the same arguments. It does no I/O.

    Raises :class:`FairleadError` if no agent would accept the job. It cannot check what depends on the agent's configuration, such as the
    queue's existence, its levels, its plans and its size limit. A job without an ``id`` gets that of its row.
    """
    return marked_row(queue, data, options, {})


def marked_row(queue: str, data: Payload, options: Mapping[str, Any], marks: Mapping[str, object]) -> OutboxRow:
    """Like :func:`outbox_row`, with further fields that tell the agent how to read the job's priority and its plan."""
    if "socket" in options:
        raise TypeError("a row has no option socket, because its job goes to the relay's agent: leave it out")
    body, given, own = draft(data, **options)
    trimmed = {name: value if name in ("key", "lock") else value.strip(_SPACE) for name, value in given.items()}
    headers = {name: value.strip(_SPACE) for name, value in own.items()}
    checked = check_job(queue, body, {name: value for name, value in trimmed.items() if value}, headers, scaled="priority_scale" in marks)
    fields: dict[str, object] = {"content_type": "", **checked, **marks, "data_base64": b64encode(body).decode()}  # a relay assumes JSON
    if "at" in fields and "replace" not in fields:
        fields.setdefault("dedup", "window")  # by default, a repeat that is due is not compared with the job that was delayed
    if headers:
        fields["headers"] = headers
    fields.pop("key", None)
    return OutboxRow(queue, checked.get("key", ""), "null", json.dumps(fields, ensure_ascii=False))
