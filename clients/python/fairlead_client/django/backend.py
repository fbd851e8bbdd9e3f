# mypy: disable-error-code="import", allow-subclassing-any
"""Enqueues tasks and finds their results."""

from __future__ import annotations

import json
import logging
import math
import re
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from functools import cache, cached_property, partial
from typing import Any, Callable

from asgiref.sync import sync_to_async
from django.db import DEFAULT_DB_ALIAS, transaction
from django.tasks import DEFAULT_TASK_QUEUE_NAME, Task, TaskResult
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TASK_MAX_PRIORITY
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from django.utils.crypto import get_random_string

from ..adapter import locks, tenants
from ..adapter.queues import MAX_NAME, Pending, Queue
from ..aio import in_thread
from ..connection import configured
from ..django_outbox import transactions
from ..django_outbox.fallback import Send
from ..errors import FairleadError
from ..lookup import job
from ..rows import OutboxRow
from ..values import ANY_TENANT, Name
from . import options, plans, results
from .checks import check_settings
from .commit import Outgoing, Room, Waiting
from .envelope import Envelope, find_task
from .patience import Patience

log = logging.getLogger("fairlead_client")

MAX_ID = 63  # characters that Django allows
RANDOM_PART = 22  # characters of an id, if its queue's name leaves room

# A result's id begins with its queue, so that one request finds it.
_ID = re.compile(rf"([A-Za-z0-9_-]{{1,{MAX_NAME}}})-[A-Za-z0-9]{{1,{RANDOM_PART}}}")


def acting_for(key: Name | None, weight: float | None = None) -> AbstractContextManager[None]:
    """Give this tenant the tasks that are enqueued in a ``with`` block, unless the ``tenant`` callable names another."""
    return tenants.running(tenants.read((key, weight)))


class Backend(BaseTaskBackend):
    """Django's Tasks on Fairlead. Django makes an instance for each thread and coroutine, while it imports the app's tasks."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    @cached_property
    def config(self) -> options.Options:
        """The options. They are read at their first use, because the tenant callable may be in a module that is being imported."""
        return options.read(self.alias, self.options, self.queue_list)

    @property
    def queue_list(self) -> list[str]:
        """The queues that are known without a task: an empty ``QUEUES`` allows any."""
        return sorted(self.queues) or [DEFAULT_TASK_QUEUE_NAME]

    def check(self, **kwargs: Any) -> list[Any]:
        return list(check_settings(self))

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Store a task. Raises :class:`FairleadError` if it is not stored, or that is not known."""
        self.validate_task(task)
        if find_task(task.module_path).func is not task.func:
            raise InvalidTask(f"{task.module_path} is another task, which a worker would run instead: give each task a name of its own.")
        queue = self.config.queue_names.name(task.queue_name)
        result = results.new(task, f"{queue}-{get_random_string(RANDOM_PART)}"[:MAX_ID], self.alias, args, kwargs)
        tenant = tenants.choose(self.config.tenant, task.module_path, args, kwargs)
        plan = plans.choose(self.config.plan, tenant, task.module_path, args, kwargs)
        envelope = Envelope.of(result, tenant, plan)
        lock = self._lock_of(task, args, kwargs)
        payload = envelope.encode()  # now, so that a bad argument fails before the commit
        if self.config.outbox and self.config.outbox.in_transaction():
            if self.config.outbox.insert(self._row(result, envelope, payload, lock)):
                self._announce(result, envelope)
            return result
        delayed = envelope.run_after is not None and envelope.run_after > envelope.enqueued_at
        room = Room(configured(self.config.socket), queue, delayed, tenant.key, task.priority, len(payload))
        outgoing = Outgoing(result, room, partial(self._store, result, envelope, payload, lock), partial(self._announce, result, envelope))
        if self.config.on_commit:
            transaction.on_commit(Waiting.of(self.config.on_commit).hook_for(outgoing), using=self.config.on_commit)
        elif self.config.on_commit is None and transactions.runs_commit_hooks(DEFAULT_DB_ALIAS):
            waiting = Waiting.of(DEFAULT_DB_ALIAS)
            self._check(result, envelope, lock, room.size, waiting.ahead_of(room))
            transaction.on_commit(waiting.hook_for(outgoing))
        else:
            outgoing.send()
        return result

    async def aenqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        return await _in_sync_thread(partial(self.enqueue, task=task, args=args, kwargs=kwargs))

    def _lock_of(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> locks.Lock:
        """Ask the ``lock`` callable, once for each task. What it raises reaches the caller, and nothing is enqueued."""
        answer = self.config.lock(task.module_path, args, kwargs) if self.config.lock else None
        name, limit = answer if isinstance(answer, (tuple, list)) and len(answer) == 2 else (answer, None)
        if name is None or name == "":  # such as kwargs.get("document"), 3
            return locks.Lock()
        return locks.read(name, limit, f"what the lock callable returned for {task.module_path}")

    def _plan_in_queue(self, envelope: Envelope) -> str:
        """Return the plan to publish with. Each queue has its own plans, so an inherited plan applies only where it is defined."""
        if _inherits_plan(envelope):
            return envelope.plan if envelope.plan in (self.config.queue_names.get(envelope.queue).definition.get("plans") or ()) else ""
        return envelope.plan

    def _publish_options(self, result: TaskResult, envelope: Envelope, lock: locks.Lock) -> dict[str, Any]:
        """Return the options of a task's publish. It may ask the agent for the queue's plans."""
        level = partial(level_of, envelope.priority) if envelope.priority else None
        return {"level": level, "plan": self._plan_in_queue(envelope), **_job_options(result, envelope, lock)}

    def _check(self, result: TaskResult, envelope: Envelope, lock: locks.Lock, size: int, pending: Pending) -> None:
        """Raise what the task's publish would raise, while an error can still roll the transaction back."""

        def ask() -> None:
            if self.config.outbox:  # a row takes the task if NATS is away after the commit
                self.config.queue_names.require(envelope.queue)
            else:
                self.config.queue_names.check_publish(envelope.queue, size, pending, **self._publish_options(result, envelope, lock))

        Patience().keep_trying(ask, self.config.enqueue_timeout)

    def _store(self, result: TaskResult, envelope: Envelope, payload: bytes, lock: locks.Lock, patience: Patience) -> None:
        def publish(**more: Any) -> None:
            patience.try_once(lambda: self.config.queue_names.publish(envelope.queue, payload, **self._publish_options(result, envelope, lock), **more))

        if self.config.outbox:
            send = Send(self.config.outbox, self.config.socket)
            row = partial(self._row, result, envelope, payload, lock, headers=send.headers)
            patience.keep_trying(partial(send.publish_or_write, partial(publish, headers=send.headers), row), self.config.enqueue_timeout)
        else:
            patience.keep_trying(publish, self.config.enqueue_timeout)  # the id makes a repeat safe

    def _row(self, result: TaskResult, envelope: Envelope, payload: bytes, lock: locks.Lock, **more: Any) -> OutboxRow:
        return self.config.queue_names.row(
            envelope.queue, payload, priority=envelope.priority, scale="relative", plan=envelope.plan, plan_inherited=_inherits_plan(envelope),
            **_job_options(result, envelope, lock), **more,
        )  # fmt: skip

    def _announce(self, result: TaskResult, envelope: Envelope) -> None:
        results.update(result, enqueued_at=results.local(envelope.enqueued_at))
        task_enqueued.send(type(self), task_result=result)

    def get_result(self, result_id: str) -> TaskResult:
        """Return a task's result as it is now. A task that has ended needs its queue's history, unless it is a dead letter."""
        parts = _ID.fullmatch(result_id) if isinstance(result_id, str) else None
        if parts is None:
            raise TaskResultDoesNotExist(result_id)
        try:
            return self._stored_result(parts[1], result_id)
        except TaskResultDoesNotExist:
            if self.config.outbox is None:
                raise
        if payload := self.config.outbox.payload_of(parts[1], result_id):
            return results.of_envelope(Envelope.read(json.loads(payload)), result_id, self.alias)
        return self._stored_result(parts[1], result_id)  # the relay may have moved its row between the two lookups

    def _stored_result(self, queue: str, result_id: str) -> TaskResult:
        try:
            found = job(queue, id=result_id, key=ANY_TENANT, payload=True, socket=self.config.socket)  # nobody can guess the id
        except FairleadError as error:
            if error.code in ("unknown_job", "unknown_queue"):
                raise TaskResultDoesNotExist(error.message) from None
            raise
        return results.of_job(found, self)

    async def aget_result(self, result_id: str) -> TaskResult:
        return await _in_sync_thread(partial(self.get_result, result_id=result_id))


def _job_options(result: TaskResult, envelope: Envelope, lock: locks.Lock) -> dict[str, Any]:
    """Return the options of a task's job that do not depend on its queue's settings."""
    return {
        "content_type": "application/json", "id": result.id, "kind": envelope.task, "key": envelope.tenant.key,
        "weight": envelope.tenant.weight, "at": envelope.run_after, "lock": lock.name, "lock_limit": lock.limit,
    }  # fmt: skip


def _inherits_plan(envelope: Envelope) -> bool:
    return bool(envelope.plan) and envelope.plan == plans.inherited(envelope.tenant)


async def _in_sync_thread(call: Callable[[], TaskResult]) -> TaskResult:
    """Await a call in the thread that Django would use. Once a task has cancelled it, it is not repeated, and so frees that thread."""

    async def offload(run: Callable[[], TaskResult]) -> TaskResult:
        return await sync_to_async(run, thread_sensitive=True)()

    return await in_thread(call, offload)


def level_of(priority: int, queue: Queue) -> int:
    """Spread the priorities above 0 evenly over the levels above the queue's default, and those below 0 over the levels below.

    The agent applies the same rule to a row of the outbox.
    """
    room = queue.default_level if priority > 0 else queue.levels - 1 - queue.default_level
    if priority and not room:
        _warn_once(queue.name, "above" if priority > 0 else "below")
    steps: int = math.ceil(abs(priority) * room / TASK_MAX_PRIORITY)
    return queue.default_level + (-steps if priority > 0 else steps)


@cache
def _warn_once(queue: str, side: str) -> None:
    log.warning("priorities %s 0 have no effect in queue %s: give it priority_levels: [high, medium, low] in the agent's configuration", side, queue)
