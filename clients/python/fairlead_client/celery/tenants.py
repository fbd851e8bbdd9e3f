"""A task's tenant, which travels in its headers so that a retry keeps it."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, NamedTuple, cast

from celery._state import _task_stack
from celery.exceptions import ImproperlyConfigured
from kombu.utils.imports import symbol_by_name

from ..adapter.tenants import Picker, Tenant, choose, read

TENANT = "tenant"  # a key, or a key and a weight
PLAN = "tenant_plan"

_acting_for: ContextVar[Mapping[str, Any]] = ContextVar("fairlead_celery_headers")


class Call(NamedTuple):
    """A call of ``Celery.send_task``."""

    app: Any
    name: str
    args: Sequence[Any]
    kwargs: Mapping[str, Any]
    options: dict[str, Any]  #: after routing


def picker(app: Any) -> Picker | None:
    """Return the app's ``fairlead_tenant``, which is a callable or its import path."""
    conf = app.conf
    assigned = None if conf.prefix else conf.changes.get("fairlead_tenant")  # where conf.get looks first, after much slow work
    if callable(assigned):
        return cast(Picker, assigned)
    setting = conf.get("fairlead_tenant")
    if setting is None:  # without a namespace, Celery translates only the old names of its own settings
        setting = conf.get("CELERY_FAIRLEAD_TENANT")
    try:
        found: Picker | None = symbol_by_name(setting)
    except (ImportError, AttributeError, ValueError) as problem:
        raise ImproperlyConfigured(f"fairlead_tenant is {setting!r}, which cannot be imported ({problem}): write 'module.function'") from None
    if found is not None and not callable(found):
        raise ImproperlyConfigured(f"fairlead_tenant is {setting!r}: use a function of (name, args, kwargs), or its import path")
    return found


def assign(call: Call, headers: dict[str, Any], group: object) -> Tenant:
    """Return a new task's tenant, and write it into its headers: the one that is named, else the app's choice, else that of the running task."""
    builtin = call.name.startswith("celery.")  # such as chord_unlock, whose arguments the app's callable does not expect
    named = group if headers.get(TENANT) in (None, "") else headers[TENANT]
    sender = parent()
    if named is None and headers.get("retries") and headers.get("id") == sender.get("id"):  # a retry, whose headers may have been replaced
        named = sender.get(TENANT)
    tenant = choose(None if builtin else picker(call.app), call.name, call.args, call.kwargs, named)

    inherited = read(sender.get(TENANT), "the running task's tenant")
    if tenant.key in ("", inherited.key):
        tenant = Tenant(inherited.key, tenant.weight or inherited.weight)
        if sender.get(PLAN):
            headers.setdefault(PLAN, sender[PLAN])
    if tenant.key:
        headers[TENANT] = tenant.key if tenant.weight is None else list(tenant)
    return tenant


def parent() -> Mapping[str, Any]:
    """Return the id, tenant and plan of the task that is sending another one. One that runs eagerly without a tenant acts for its caller.

    A message's headers are attributes of the request. ``request.headers`` has them only with protocol 1 and in eager tasks, or as a copy
    that Celery 5.2 lacks and Sentry replaces.
    """
    for task in reversed(_task_stack.stack):
        for request in reversed(task.request_stack.stack):
            found = {name: request.get(name) or (request.headers or {}).get(name) for name in ("id", TENANT, PLAN)}
            if not request.called_directly and (found[TENANT] or not request.is_eager):
                return found
    return _acting_for.get({})


@contextmanager
def acting_for(headers: Mapping[str, Any]) -> Iterator[None]:
    """Pass a task's tenant on to what the worker itself sends for it, such as the errbacks of a crashed task."""
    token = _acting_for.set(headers)
    try:
        yield
    finally:
        _acting_for.reset(token)
