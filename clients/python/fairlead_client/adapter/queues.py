"""A framework's queues as the agent knows them: their names and their levels."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterable, Mapping
from functools import lru_cache, partial
from typing import Any, Callable, Literal, NamedTuple, TypeVar
from urllib.parse import urlencode

from ..connection import configured, queue_path, shared
from ..delivery import delivery_header
from ..errors import FairleadError
from ..outages import without_waiting
from ..publishing import Published, publish, request_headers
from ..rows import OutboxRow, marked_row
from ..values import MAX_KIND, Payload, draft
from .tenants import agent_key

T = TypeVar("T")

MAX_NAME = 48
MAX_LEVELS = 100
REFRESH = 60.0  # seconds for which a queue's levels are remembered

Scale = Literal["nearest", "reversed", "relative"]
"""How the agent maps a priority to a level: 0 is the highest level, the lowest, or the queue's default."""

lenient_sockets: set[str] = set()  # of fake agents that accept any level, so that no refusal reveals a queue's levels

_FOREIGN = re.compile("[^A-Za-z0-9_-]")


@lru_cache(maxsize=1024)
def _plain(name: str) -> str:
    return _FOREIGN.sub("-", name)


def _fitted(kind: str) -> str:
    return kind.encode()[-MAX_KIND:].decode(errors="ignore")


class Queue(NamedTuple):
    """A queue of the agent."""

    name: str
    levels: int
    default_level: int
    definition: dict[str, Any]  #: its settings in force, as in the agent's configuration

    def clamp(self, level: int) -> int:
        """Return the nearest level that this queue has."""
        return min(max(level, 0), self.levels - 1)


class Pending(NamedTuple):
    """The jobs that a caller will publish to a queue before the one that it checks, and the bytes of their payloads."""

    ahead: int  #: those of the same tenant
    ahead_bytes: int
    others: int  #: those of other tenants
    others_bytes: int
    ahead_other_levels: int  #: those of the same tenant that have another priority


# By socket and name. It outlives the Queues, of which frameworks make one for each thread or request.
_known: dict[tuple[str, str], tuple[float, Queue]] = {}


class Queues:
    """Translates a framework's queue names. Safe for several threads, and across a fork.

    A name keeps its letters, digits, ``_`` and ``-``, and has ``-`` for any other character, unless ``names`` maps it.
    ``setting`` is where users write that mapping, for error messages.
    """

    def __init__(self, names: Mapping[str, str] | None, setting: str, socket: str | None = None) -> None:
        if names is not None and not isinstance(names, Mapping):
            raise ValueError(f"{setting} is {names!r}: use a dict from your queue names to Fairlead's")
        self._names = dict(names or {})
        self._setting = setting
        self._socket = socket
        for theirs, ours in self._names.items():
            if not isinstance(ours, str) or not 0 < len(ours) <= MAX_NAME or _FOREIGN.search(ours):
                raise ValueError(f"{setting} maps {theirs!r} to {ours!r}: use 1 to {MAX_NAME} of A-Z a-z 0-9 _ -")

    def name(self, theirs: str) -> str:
        """Return the agent's name for a queue, or raise ValueError if it can have none."""
        ours = self._names.get(theirs) or _plain(theirs)
        if not 0 < len(ours) <= MAX_NAME:
            raise ValueError(f"the queue {theirs!r} needs a name of 1 to {MAX_NAME} characters in Fairlead: give it one in {self._setting}")
        return ours

    def capsule(self, names: Iterable[str]) -> str:
        """Return the capsule that serves these queues in turns."""
        return "queues:" + ",".join(dict.fromkeys(map(self.name, names)))

    def capsules(self) -> dict[str, list[str]]:
        """Ask the agent for its configured capsules, and return the agent's names of their queues."""
        listed = json.loads(shared(self._socket).call("GET", "/v1/status"))["capsules"]
        return {one["name"]: [queue["name"] for queue in one["queues"]] for one in listed if not one["name"].startswith("queues:")}

    def in_capsule(self, capsule: str) -> list[str]:
        """Ask the agent for its names of a capsule's queues, or raise ``unknown_capsule``."""
        capsules = self.capsules()
        if capsule not in capsules:
            cure = f"use one of {', '.join(capsules)}, or add it to the capsules in the agent's configuration"
            raise FairleadError("unknown_capsule", f"the agent has no capsule {capsule!r}: {cure}", status=404)
        return capsules[capsule]

    def check(self, names: Iterable[str]) -> list[Queue]:
        """Ask the agent for these queues. Raise one ``unknown_queue`` that names all that it lacks."""
        found, missing = [], []
        for theirs in names:
            try:
                found.append(self._fetch(theirs))
            except FairleadError as error:
                if error.code != "unknown_queue":
                    raise
                missing.append(theirs)
        if missing:
            raise self._undeclared(missing)
        return found

    def require(self, theirs: str) -> None:
        """Raise unless the agent answers and takes jobs for a queue. Like a publish, it needs no leader, and lets a dev agent create the queue."""
        try:
            shared(self._socket).call("POST", f"{queue_path(self.name(theirs))}/batch", repeatable=True)
        except FairleadError as error:
            raise (self._undeclared([theirs]) if error.code == "unknown_queue" else error) from None

    def get(self, theirs: str) -> Queue:
        """Return a queue, usually without asking the agent."""
        place = self._place(theirs)
        asked_at, known = _known.get(place, (0.0, None))
        if known is not None and time.monotonic() < asked_at + REFRESH:
            return known
        ask = partial(self.check, [theirs])
        try:
            return (ask() if known is None else without_waiting(ask))[0]  # a handler need not wait for what is known
        except FairleadError as error:
            if known is None or error.code == "unknown_queue":
                raise
            _known[place] = time.monotonic(), known  # the status needs the queue's leader, and a publish does not
            return known

    def waiting(self, theirs: str, *, create: bool = True) -> int:
        """Return how many jobs wait in a queue. ``create`` lets a dev agent create it."""
        return int(self._status(self.name(theirs), create)["waiting"])

    def publish(
        self, theirs: str, data: Payload, *, key: str = "", kind: str = "", level: int | Callable[[Queue], int] | None = None, **options: Any
    ) -> Published:
        """Publish a task, with any options of :func:`publish`.

        ``level`` is its level, or picks it, and is then clamped; without it the task has the queue's default. Looking up a queue waits
        for its leader, so a number is tried without that. A long ``kind`` keeps its end, and a long ``key`` is shortened by
        :func:`agent_key`.
        """
        options.update(key=agent_key(key), kind=_fitted(kind), socket=self._socket)
        return self._at_level(theirs, level, partial(publish, self.name(theirs), data, **options))

    def check_publish(
        self, theirs: str, size: int, pending: Pending, *, key: str, kind: str, level: int | Callable[[Queue], int] | None, **options: Any
    ) -> None:
        """Raise what :meth:`publish` would raise for a payload of ``size`` bytes, once the pending jobs are stored. It stores nothing."""
        path = f"{queue_path(self.name(theirs))}/check?{urlencode({'size': size, **pending._asdict()})}"

        def ask(priority: int | None) -> None:
            _, fields, own = draft(key=agent_key(key), kind=_fitted(kind), priority=priority, **options)
            shared(self._socket).call("POST", path, b"", {**request_headers(fields, own), **delivery_header()}, repeatable=True)

        try:
            self._at_level(theirs, level, ask)
        except FairleadError as error:
            if error.code != "not_found":
                raise
            self.require(theirs)  # an agent of 1.4.0 lacks the call

    def row(
        self, theirs: str, data: Payload, *, key: str, kind: str, priority: int, scale: Scale, plan_inherited: bool, **options: Any
    ) -> OutboxRow:
        """Return a task as a row of the outbox. The agent may be down, so the row leaves the level and an inherited plan for it to resolve.

        ``priority`` is the framework's own. Only a row that needs a mark gets one.
        """
        marks: dict[str, object] = {"plan_optional": True} if plan_inherited else {}
        if priority or scale == "reversed":
            marks["priority_scale"] = scale
        if priority or scale != "relative":
            options["priority"] = min(max(priority, -MAX_LEVELS), MAX_LEVELS)
        return marked_row(self.name(theirs), data, {**options, "key": agent_key(key), "kind": _fitted(kind)}, marks)

    def _at_level(self, theirs: str, level: int | Callable[[Queue], int] | None, call: Callable[..., T]) -> T:
        """Make a call with a task's ``priority``, and once more if the queue turns out to lack that level."""
        try:
            return call(priority=self._priority(theirs, level))
        except FairleadError as error:
            if error.code == "unknown_queue":
                raise self._undeclared([theirs]) from None
            if error.code != "priority_out_of_range":
                raise
        self._fetch(theirs)  # its levels were unknown, or it has lost some
        return call(priority=self._priority(theirs, level))

    def _priority(self, theirs: str, level: int | Callable[[Queue], int] | None) -> int | None:
        if level is None:
            return None
        if callable(level):
            queue = self.get(theirs)
            return queue.clamp(level(queue))
        _, known = _known.get(self._place(theirs), (0.0, None))
        may_fit = known is None or level < known.levels
        if may_fit and configured(self._socket) not in lenient_sockets:
            return min(max(level, 0), MAX_LEVELS - 1)
        return self.get(theirs).clamp(level)  # the queue may have gained levels

    def _place(self, theirs: str) -> tuple[str, str]:
        return configured(self._socket), self.name(theirs)

    def _fetch(self, theirs: str) -> Queue:
        name = self.name(theirs)
        status = self._status(name)
        queue = Queue(name, status["priority_levels"], status["definition"]["default_priority"], status["definition"])
        _known[self._place(theirs)] = time.monotonic(), queue
        return queue

    def _status(self, name: str, create: bool = True) -> Any:
        pool, path = shared(self._socket), queue_path(name)
        try:
            return json.loads(pool.call("GET", f"{path}?keys=0"))
        except FairleadError as error:
            if error.code != "unknown_queue" or not create:
                raise
        pool.call("POST", f"{path}/batch")  # a dev agent creates a queue for an empty batch, but not for a read
        return json.loads(pool.call("GET", f"{path}?keys=0"))

    def _undeclared(self, names: list[str]) -> FairleadError:
        missing = list(dict.fromkeys(map(self.name, names)))
        return FairleadError(
            "unknown_queue",
            f"the agent has no queue for {', '.join(map(repr, names))}: add {', '.join(missing)} to the queues in its configuration, "
            f"or choose an existing queue in {self._setting}. A queue is just its name in a file with "
            f"defaults: {{preset: recommended}}. In any other file, write {{name: {missing[0]}, preset: recommended}}",
            status=404,
        )
