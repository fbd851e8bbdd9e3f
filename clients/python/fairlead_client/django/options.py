# mypy: disable-error-code="import"
"""The ``OPTIONS`` of a backend."""

from __future__ import annotations

import inspect
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any, Callable, NamedTuple

from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from ..adapter.queues import Queues
from ..adapter.tenants import Picker
from ..connection import configured
from ..django_outbox.table import Table, database_alias, table_for
from ..errors import seconds

ENQUEUE_TIMEOUT = 5.0  # seconds: enough for a sidecar to restart


class Options(NamedTuple):
    tenant: Picker | None
    socket: str | None  #: None has the client look for the agent at each call
    queue_names: Queues
    on_commit: str | None  #: the database whose commit an enqueue waits for; "" is none, and None is unset
    enqueue_timeout: float
    lock: Picker | None  #: returns a name, a name and a limit, or None
    plan: Picker | None  #: returns the name of the tenant's plan, or None
    outbox: Table | None = None  #: takes the tasks that are enqueued inside a transaction of its database


class BadOptions(ImproperlyConfigured):  # type: ignore[misc] # Django has no types
    """A backend's settings cannot be used."""

    def __init__(self, *problems: str) -> None:
        super().__init__(*problems)
        self.problems = problems

    def __str__(self) -> str:
        return "; ".join(self.problems)


def read(alias: str, given: Any, queues: Iterable[str]) -> Options:
    """Return a backend's options, or raise BadOptions with everything that is wrong."""
    where = f"TASKS[{alias!r}]['OPTIONS']"
    if not isinstance(given, Mapping):
        raise BadOptions(f"{where} is {given!r}: use a dict")
    problems = [f"{where} has no option {name!r}: use {', '.join(Options._fields)}" for name in given if name not in Options._fields]

    def option(name: str, parse: Callable[[Any], Any]) -> Any:
        try:
            return parse(given.get(name))
        except (ImportError, TypeError, ValueError) as problem:
            setting = f"{where}[{name!r}]"
            problems.append(str(problem) if setting in str(problem) else f"{setting}: {problem}")
            return None

    def queue_names(names: Any) -> Queues:
        known = Queues(names, f"{where}['queue_names']", socket)
        known.capsule(queues)  # raises for a queue that can have no name
        return known

    socket = option("socket", _socket)
    options = Options(
        option("tenant", _picker),
        socket,
        option("queue_names", queue_names),
        option("on_commit", database_alias) if "on_commit" in given else None,
        option("enqueue_timeout", _timeout),
        option("lock", partial(_picker, example="lock_of")),
        option("plan", partial(_picker, example="plan_of")),
        option("outbox", table_for),
    )
    if options.on_commit and options.outbox and options.on_commit != options.outbox.alias:
        conflict = f"on_commit names the database {options.on_commit!r}, but outbox names {options.outbox.alias!r}"
        problems.append(f"{where}: {conflict}. A task can commit with only one of them, so name the same one, or remove on_commit")
    if problems:
        raise BadOptions(*problems)
    return options


def _picker(value: Any, example: str = "tenant_of") -> Picker | None:
    if value is None:
        return None
    picker: Picker = import_string(value) if isinstance(value, str) else value
    try:
        inspect.signature(picker).bind("name", (), {})
    except TypeError:
        raise TypeError(f"{value!r} cannot be called as {example}(name, args, kwargs): use such a function, or its dotted path") from None
    if inspect.iscoroutinefunction(picker):
        raise TypeError(f"{value!r} is an async def: make it a plain function")
    return picker


def _socket(value: Any) -> str | None:
    path = configured(value)  # checks FAIRLEAD_SOCKET too
    return path if value else None


def _timeout(value: Any) -> float:
    timeout = ENQUEUE_TIMEOUT if value is None else seconds(value)
    if not timeout >= 0:
        raise ValueError(f"{value!r} is not a time to wait: use 0 seconds or more")
    return timeout
