# mypy: disable-error-code="import", allow-untyped-calls
"""Runs one task for each job, as Django serves one request."""

from __future__ import annotations

import asyncio
import inspect
import logging
import traceback
from contextvars import ContextVar
from functools import partial
from typing import Any, NoReturn

from asgiref.sync import async_to_sync
from django.core.cache import close_caches
from django.db import close_old_connections, reset_queries
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.exceptions import InvalidTask
from django.tasks.signals import task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json

from ..adapter import tenants
from ..errors import FairleadError, Reject, RetryAfter
from ..messages import Message
from ..outcome import LOGGED, requested, with_cause
from ..steps import run_handler
from . import plans, results
from .backend import Backend
from .envelope import Envelope

log = logging.getLogger("fairlead_client")

REVOCATION_POLL = 0.1  # seconds

# The revocations after which an attempt cannot succeed any more.
_STOPS = ("timeout", "cancelled")

_message: ContextVar[Message | None] = ContextVar("fairlead_message", default=None)


def current_message() -> Message | None:
    """Return the running task's message, for its ``key``, ``progress``, ``cost`` and ``revoked``. It is None outside a worker's task."""
    return None if tenants.is_left_over() else _message.get()


class Runner:
    """The handler of a backend's worker. The worker calls it in an empty context. ``agent`` is the id of the worker's agent."""

    def __init__(self, backend: Backend, agent: str) -> None:
        self._backend = backend
        self._agent = agent

    def __call__(self, message: Message) -> None:
        try:
            envelope = Envelope.read(message.json())
        except ValueError as problem:
            raise Reject(f"this job is not a Django task: {problem}") from problem  # with a cause, it is logged as an error
        # What fails before the task starts is retried: during a deploy, another worker may know the task already.
        try:
            result = results.of_envelope(envelope, message.id, self._backend.alias)
        except InvalidTask as problem:
            if isinstance(problem.__cause__, ImportError):
                with_cause(problem, "unknown_kind")
            raise
        history = self._backend.config.queue_names.get(envelope.queue).definition.get("history")
        _message.set(message)
        reset_queries()
        close_old_connections()  # the worker has dropped those that broke while this thread was idle
        try:
            with tenants.running(envelope.tenant), plans.running(envelope.tenant, envelope.plan):
                self._run(result, message)
        finally:
            _release_connections()
        if history:
            message.output = results.output(envelope, result.return_value, history["max_output"])

    def _run(self, result: TaskResult, message: Message) -> None:
        now = timezone.now()
        agents = [*[""] * (message.attempt - 1), self._agent]
        results.update(result, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now, worker_ids=agents)
        task_started.send_robust(type(self._backend), task_result=result)
        args = [TaskContext(task_result=result), *result.args] if result.task.takes_context else result.args
        try:
            value = normalize_json(run_handler(partial(_call, result.task, args, result.kwargs), message))
            if message.revoked_reason in _STOPS:
                raise FairleadError(message.revoked_reason, "the job was revoked before its task returned")
        except BaseException as problem:
            self._fail(result, message, problem)
        results.update(result, _return_value=value)
        self._finish(result, TaskResultStatus.SUCCESSFUL)

    def _fail(self, result: TaskResult, message: Message, problem: BaseException) -> NoReturn:
        """Raise the verdict for an exception. Django does not retry tasks, so it is a dead letter unless it asks for another attempt."""
        verdict, delay = requested(problem)
        if verdict == "Snooze":
            raise problem
        timed_out = message.revoked_reason == "timeout"
        retried = timed_out or verdict == "RetryAfter" and message.revoked_reason != "cancelled"
        final = not retried or message.attempt == message.max_attempts
        if final:
            lines = traceback.format_exception(type(problem), problem, problem.__traceback__)
            result.errors.append(TaskError(exception_class_path=results.class_path(type(problem)), traceback="".join(lines)))
            self._finish(result, TaskResultStatus.FAILED)
        if timed_out:  # the queue's backoff applies
            raise problem
        reason = results.reason(problem)
        outcome = RetryAfter(delay, reason) if retried else Reject(reason) if verdict else with_cause(Reject(reason), "error")
        if final:
            vars(outcome)[LOGGED] = True  # an error tracker would get it twice
        raise outcome from None

    def _finish(self, result: TaskResult, status: TaskResultStatus) -> None:
        results.update(result, status=status, finished_at=timezone.now())
        task_finished.send_robust(type(self._backend), task_result=result)  # a broken receiver must not make the task run again


def _call(task: Task, args: list[Any], kwargs: dict[str, Any], message: Message) -> Any:
    if not inspect.iscoroutinefunction(task.func):
        return task.call(*args, **kwargs)

    async def cancel_when_revoked(running: asyncio.Task[Any] | None) -> None:
        while message.revoked_reason not in _STOPS:
            await asyncio.sleep(REVOCATION_POLL)
        if running is not None:
            running.cancel()

    async def call() -> Any:
        watch = asyncio.create_task(cancel_when_revoked(asyncio.current_task()))
        try:
            return await task.acall(*args, **kwargs)
        finally:
            watch.cancel()

    return async_to_sync(call)()  # its queries come back to this thread, whose connections are looked after


def _release_connections() -> None:
    try:
        close_old_connections()
        close_caches()
    except Exception:  # the task has run, and its outcome stands
        log.exception("closing the connections of a task failed")
