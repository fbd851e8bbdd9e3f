# mypy: disable-error-code="import"
"""A task's call, as a job's payload."""

from __future__ import annotations

import json
from datetime import datetime, timezone
from typing import Any, NamedTuple

from django.tasks import Task, TaskResult
from django.tasks.exceptions import InvalidTask
from django.utils.module_loading import import_string

from ..adapter import tenants
from ..adapter.tenants import Tenant


class Envelope(NamedTuple):
    """What a worker needs to run a task, and ``get_result`` to describe it. Times are in UTC."""

    task: str  #: its dotted path
    args: list[Any]
    kwargs: dict[str, Any]
    queue: str  #: Django's name for it
    priority: int
    run_after: datetime | None
    enqueued_at: datetime
    tenant: Tenant
    plan: str = ""  #: the tenant's plan, which the tasks that it enqueues inherit

    @classmethod
    def of(cls, result: TaskResult, tenant: Tenant, plan: str = "") -> Envelope:
        task = result.task
        run_after = task.run_after and task.run_after.astimezone(timezone.utc)
        now = datetime.now(timezone.utc)
        return cls(task.module_path, result.args, result.kwargs, task.queue_name, int(task.priority), run_after, now, tenant, plan)

    @classmethod
    def read(cls, fields: Any) -> Envelope:
        """Return the envelope in decoded JSON, or raise ValueError."""
        kinds = {"task": str, "args": list, "kwargs": dict, "queue": str, "priority": int, "enqueued_at": str}
        wrong = [name for name, kind in kinds.items() if not isinstance(fields, dict) or not isinstance(fields.get(name), kind)]
        if wrong:
            raise ValueError(f"it has no valid {', '.join(wrong)}")
        try:
            run_after = datetime.fromisoformat(fields["run_after"]) if fields.get("run_after") else None
            return cls(
                fields["task"], fields["args"], fields["kwargs"], fields["queue"], fields["priority"], run_after,
                datetime.fromisoformat(fields["enqueued_at"]), tenants.read(fields.get("tenant")), str(fields.get("plan") or ""),
            )  # fmt: skip
        except TypeError as problem:
            raise ValueError(str(problem)) from None

    def fields(self) -> dict[str, Any]:
        """Return it in the types of JSON."""
        times = {"run_after": self.run_after and self.run_after.isoformat(), "enqueued_at": self.enqueued_at.isoformat()}
        fields = {**self._asdict(), **times}
        if not self.plan:
            del fields["plan"]
        return fields

    def encode(self) -> bytes:
        return json.dumps(self.fields(), separators=(",", ":")).encode()


def find_task(path: str) -> Task:
    """Return the task with a dotted path, or raise InvalidTask. A payload can name nothing else to call."""
    try:
        task = import_string(path)
    except (ImportError, TypeError, ValueError) as problem:  # the last two for a path that begins with a dot
        raise InvalidTask(f"The task {path} cannot be imported: {problem}") from problem
    if not isinstance(task, Task):
        raise InvalidTask(f"{path} is not a task: make @task the outermost decorator of that function.")
    return task
