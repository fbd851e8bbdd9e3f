# mypy: disable-error-code="import", allow-subclassing-any
"""Django's task results, and how a job keeps them.

An unfinished or dead job has its envelope as the payload, and its exceptions as the errors of its attempts. The history keeps no
payloads, so the output of a successful task repeats the envelope beside the return value.
"""

from __future__ import annotations

import enum
import json
import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from django.conf import settings
from django.tasks import Task, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.exceptions import InvalidTask, TaskResultDoesNotExist
from django.utils import timezone

from ..errors import FairleadError
from ..failure import TRACEBACK, describe
from ..lookup import Job
from ..reports import MAX_OUTPUT, encode
from .envelope import Envelope, find_task

if TYPE_CHECKING:
    from .backend import Backend

_STATUS = {
    "delayed": TaskResultStatus.READY,
    "waiting": TaskResultStatus.READY,
    "retrying": TaskResultStatus.READY,
    "running": TaskResultStatus.RUNNING,
    "done": TaskResultStatus.SUCCESSFUL,
}  # every other state ends a job without success

_RAISED = re.compile(r"(\w+(?:\.[\w<>]+)+):")  # the start of a reason that names an exception

_PYTHON_JSON = "python_json"


class _Missing(enum.Enum):
    VALUE = enum.auto()


class Result(TaskResult):
    """A result that does not pass off a return value that was too large to keep as None."""

    __slots__ = ()

    @property
    def return_value(self) -> Any:
        value = super().return_value
        if value is _Missing.VALUE:
            raise ValueError("Task succeeded, but its return value was not kept: raise history.max_output of its queue in the agent's configuration")
        return value


def new(task: Task, result_id: str, alias: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Result:
    """Return the result of a task that has yet to be stored."""
    return Result(
        task=task, id=result_id, status=TaskResultStatus.READY, enqueued_at=None, started_at=None, finished_at=None, last_attempted_at=None,
        args=args, kwargs=kwargs, backend=alias, errors=[], worker_ids=[],
    )  # fmt: skip


def of_envelope(envelope: Envelope, result_id: str, alias: str) -> Result:
    """Return the result of a task that has yet to start. It belongs to the backend that reads it, whatever that was called then."""
    task = find_task(envelope.task).using(priority=envelope.priority, queue_name=envelope.queue, run_after=local(envelope.run_after), backend=alias)
    result = new(task, result_id, alias, envelope.args, envelope.kwargs)
    update(result, enqueued_at=local(envelope.enqueued_at))
    return result


def of_job(job: Job, backend: Backend) -> Result:
    result = _unstarted(job, backend)
    status = _STATUS.get(job.state, TaskResultStatus.FAILED)
    starts = [attempt.started_at for attempt in job.attempts if attempt.started_at]
    agents = {attempt.attempt: attempt.agent for attempt in job.attempts}
    errors = [_error(attempt.error) for attempt in job.attempts if attempt.error]
    if status == TaskResultStatus.FAILED and not (job.state == "dead" and errors):
        errors.append(_error(f"the job is {job.state}: {job.reason}" if job.reason else f"the job was {job.state}"))
    update(
        result, status=status, errors=errors, worker_ids=[agents.get(number, "") for number in range(1, job.attempt + 1)],
        started_at=local(min(starts, default=None)), last_attempted_at=local(max(starts, default=None)), finished_at=local(job.ended_at),
    )  # fmt: skip
    if status == TaskResultStatus.SUCCESSFUL:
        update(result, _return_value=(_unpacked(job.output) or {}).get("return_value", _Missing.VALUE))
    return result


def _unstarted(job: Job, backend: Backend) -> Result:
    try:
        fields = _unpacked(job.output) if job.data is None else json.loads(job.data)
        if fields is not None:
            return of_envelope(Envelope.read(fields), job.id, backend.alias)
    except ValueError as problem:
        raise TaskResultDoesNotExist(f"the job {job.id} is not a Django task: {problem}") from None
    result = new(_task_of_kind(job, backend), job.id, backend.alias, [], {})
    update(result, enqueued_at=local(job.enqueued_at))
    return result


def _task_of_kind(job: Job, backend: Backend) -> Task:
    """Return the task of a job of which only the kind and the queue are left."""

    def queue_name(*preferred: str) -> str:
        return next((name for name in [*preferred, *backend.queue_list] if backend.config.queue_names.name(name) == job.queue), job.queue)

    try:
        task = find_task(job.kind)
        return task.using(queue_name=queue_name(task.queue_name), backend=backend.alias)
    except InvalidTask:  # a path may be too long for a kind. The status is still known, and is all that a refresh needs
        pass
    try:
        return Task(func=unknown_task, priority=0, queue_name=queue_name(), backend=backend.alias, run_after=None)
    except InvalidTask as problem:
        raise TaskResultDoesNotExist(f"the job {job.id} is not a task of this backend: {problem}") from None


def unknown_task() -> None:
    """Stands for the function of an ended job that does not name one."""


def output(envelope: Envelope, return_value: Any, limit: int) -> dict[str, Any] | None:
    """Return the output of a successful task, in at most ``limit`` bytes. The arguments give way before the return value does."""
    call = envelope.fields()
    bare: dict[str, Any] = {**call, "args": [], "kwargs": {}}
    for candidate in ({"return_value": return_value, **call}, {"return_value": return_value, **bare}, call, bare):
        try:
            packed = _packed(candidate)
            encode("output", packed, min(limit, MAX_OUTPUT))
        except (ValueError, TypeError, RecursionError):
            continue
        return packed
    return None


def _packed(fields: dict[str, Any]) -> dict[str, Any]:
    """Return an output that keeps NaN and infinities. Strict JSON lacks them, so one that has any becomes text in Python's dialect."""
    try:
        json.dumps(fields, allow_nan=False)
    except ValueError:
        return {_PYTHON_JSON: json.dumps(fields, ensure_ascii=False, separators=(",", ":"))}
    except TypeError:  # a dict has keys that only the client's encoder takes
        pass
    return fields


def _unpacked(stored: Any) -> Any:
    return json.loads(stored[_PYTHON_JSON]) if isinstance(stored, dict) and isinstance(stored.get(_PYTHON_JSON), str) else stored


def class_path(kind: type[BaseException]) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def reason(problem: BaseException) -> str:
    """Return an exception as an attempt's error."""
    return describe(problem, class_path(type(problem)))


def _error(text: str) -> TaskError:
    """Return an attempt's error with its lines in Python's order. One that the agent has written, such as a timeout, is a FairleadError."""
    raised = _RAISED.match(text)
    if raised is None:
        return TaskError(exception_class_path=class_path(FairleadError), traceback=f"{text}\n")
    title, heading, rest = text.removeprefix("builtins.").partition(TRACEBACK)
    lines = rest.splitlines()
    frames = list(takewhile(lambda line: line.startswith(" "), lines))
    ordered = [*heading.strip().splitlines(), *frames, title, *lines[len(frames) :]]  # its causes come last
    return TaskError(exception_class_path=raised[1], traceback="\n".join(ordered) + "\n")


def update(result: TaskResult, **members: Any) -> None:
    """Change a result, which is frozen for everybody but its backend."""
    for name, value in members.items():
        object.__setattr__(result, name, value)


def local(moment: datetime | None) -> datetime | None:
    """Return a time as the app's settings want it."""
    return moment if moment is None or settings.USE_TZ else timezone.make_naive(moment, timezone.get_default_timezone())
