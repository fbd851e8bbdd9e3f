# mypy: disable-error-code="import"
"""The tasks that wait for a commit. One that is not stored costs only itself: it is logged, and its error is raised after all hooks."""

from __future__ import annotations

import logging
from collections import Counter, defaultdict
from collections.abc import Hashable
from dataclasses import dataclass, field
from typing import Any, Callable, NamedTuple

from django.db import connections
from django.tasks import TaskResult

from ..adapter.queues import Pending
from .patience import Patience, is_outage

log = logging.getLogger("fairlead_client")

RUN_HOOKS = "run_and_clear_commit_hooks"  # the method of Django's connections


class Room(NamedTuple):
    """The room that a task needs, and where."""

    socket: str
    queue: str  #: the agent's name for it
    delayed: bool  #: delayed jobs have limits of their own
    tenant: str
    priority: int
    size: int  #: of its payload, in bytes

    @property
    def totals(self) -> tuple[Hashable, Hashable, Hashable]:
        """The names of the totals that it adds to: that of its tenant's priority, that of its tenant, and that of all tenants."""
        stream = self.socket, self.queue, self.delayed
        return (*stream, self.tenant, self.priority), (*stream, self.tenant), stream


class Outgoing(NamedTuple):
    """A task that is ready to be stored."""

    result: TaskResult
    room: Room
    store: Callable[[Patience], None]
    announce: Callable[[], None]  #: tells the app that it is stored

    def send(self) -> None:
        """Store it now, or raise."""
        self.store(Patience())
        self.announce()


@dataclass
class _Commit:
    """One commit, while its hooks run."""

    error: Exception | None = None  #: the first
    patience: dict[str, Patience] = field(default_factory=lambda: defaultdict(Patience))  #: by socket

    def send(self, task: Outgoing) -> None:
        try:
            self._store(task)
            task.announce()
        except Exception as error:
            self.error = self.error or error

    def _store(self, task: Outgoing) -> None:
        try:
            task.store(self.patience[task.room.socket])
        except BaseException as error:  # such as the SystemExit of a server's timeout
            fate = "is lost" if isinstance(error, Exception) and not is_outage(error) else "may be lost"
            log.error(
                "Task id=%s path=%s tenant=%r %s, although its transaction has committed: %s",
                task.result.id, task.result.task.module_path, task.room.tenant, fate, error, extra={"task_result": task.result},
            )  # fmt: skip
            raise


class _Hook:
    """A task in Django's list of commit hooks, which forgets it on a rollback."""

    def __init__(self, owner: Waiting, task: Outgoing) -> None:
        self.task = task
        self.has_run = False
        self._owner = owner

    def __call__(self) -> None:
        self.has_run = True
        if self._owner.commit:
            self._owner.commit.send(self.task)
        else:  # a test runs the hooks that it has captured
            self.task.send()


class Waiting:
    """The tasks that wait for the commit of one connection.

    It takes the place of the connection's method that runs the hooks. Django has no hook that runs last, or after one that has raised.
    """

    def __init__(self, connection: Any) -> None:
        self.commit: _Commit | None = None
        self._connection = connection
        self._rooms: list[tuple[int, Room]] = []  # each with the index of its task in Django's list
        self._jobs: Counter[Hashable] = Counter()
        self._bytes: Counter[Hashable] = Counter()

    @classmethod
    def of(cls, alias: str) -> Waiting:
        """Return the one for the calling thread's connection to a database."""
        connection = connections[alias]
        if not isinstance(found := vars(connection).get(RUN_HOOKS), cls):
            found = vars(connection)[RUN_HOOKS] = cls(connection)
        return found

    def ahead_of(self, room: Room) -> Pending:
        """Return the tasks that would take room before one that is added now."""
        self._forget_ended()
        jobs, sizes, (level, own, everyone) = self._jobs, self._bytes, room.totals
        return Pending(jobs[own], sizes[own], jobs[everyone] - jobs[own], sizes[everyone] - sizes[own], jobs[own] - jobs[level])

    def hook_for(self, task: Outgoing) -> Callable[[], None]:
        """Count a task, and return the function that the caller must pass to ``on_commit`` next."""
        if not self._connection.in_atomic_block:  # Django runs it at once
            return task.send
        self._forget_ended()
        self._rooms.append((len(self._connection.run_on_commit), task.room))
        self._count(task.room, 1)
        return _Hook(self, task)

    def __call__(self) -> None:
        """Run the hooks of a commit. If one of the app's hooks raises, its error wins over that of a task."""
        connection, commit = self._connection, _Commit()
        hooks, outer, self.commit = connection.run_on_commit, self.commit, commit  # a hook may commit a transaction of its own
        try:
            getattr(type(connection), RUN_HOOKS)(connection)
        except BaseException:
            if hooks is not connection.run_on_commit:  # Django has begun to run them, and has dropped the rest
                for _, hook, _ in hooks:
                    if isinstance(hook, _Hook) and not hook.has_run:
                        hook()
            raise
        finally:
            self.commit = outer
            self._forget_ended()
        if commit.error:
            raise commit.error

    def _forget_ended(self) -> None:
        """Stop counting the tasks that have left Django's list. Even the rollback of a savepoint removes only the end of that list."""
        hooks = self._connection.run_on_commit
        while self._rooms:
            index, room = self._rooms[-1]
            if index < len(hooks) and isinstance(hook := hooks[index][1], _Hook) and hook.task.room is room:
                return
            self._rooms.pop()
            self._count(room, -1)

    def _count(self, room: Room, sign: int) -> None:
        for total in room.totals:
            self._jobs[total] += sign
            self._bytes[total] += sign * room.size
            if not self._jobs[total]:
                del self._jobs[total], self._bytes[total]
