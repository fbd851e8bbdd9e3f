"""Assigning a plan to a tenant, through the agent's admin socket."""

from __future__ import annotations

import json
import os
from urllib.parse import quote

from .connection import queue_path, shared
from .errors import FairleadError
from .values import Name, text


def set_plan(key: Name, plan: str | None, *, queue: str | None = None, socket: str | None = None) -> list[str]:
    """Assign a plan to the tenant ``key``, and return the names of the queues concerned. ``None`` removes the assignment.

    Without ``queue``, it acts on every queue that defines the plan or has an assignment for the tenant. After an error, call it again.
    ``socket`` is the address of the agent's admin socket, by default that in ``FAIRLEAD_ADMIN_SOCKET``.
    """
    tenant = text("key", key)
    if not tenant:
        raise ValueError("set_plan needs a tenant's key")
    if plan == "" or queue == "":
        raise ValueError("set_plan got an empty name: use plan=None to remove the assignment, and queue=None for all queues")
    address = socket or os.environ.get("FAIRLEAD_ADMIN_SOCKET")
    if not address:
        raise FairleadError("no_agent", "set_plan needs the agent's admin socket: set FAIRLEAD_ADMIN_SOCKET to its path")
    path = f"{'/v1' if queue is None else queue_path(queue)}/keys/{quote(tenant, safe='')}/plan"
    method, body = ("DELETE", b"") if plan is None else ("PUT", json.dumps({"plan": text("plan", plan)}).encode())
    try:
        answer = json.loads(shared(address).call(method, path, body, repeatable=True))
    except FairleadError as error:
        if error.code == "no_agent":  # the usual message advises FAIRLEAD_SOCKET
            raise FairleadError(error.code, f"no agent answers on the admin socket {address}: check FAIRLEAD_ADMIN_SOCKET") from None
        raise
    return list(answer["queues"] or ()) if queue is None else [queue]
