"""Makes room for the results of a copy that ``fairlead rerun`` has published. Celery never overwrites a success."""

# mypy: disable-error-code="import"

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from typing import Any

from celery import states
from celery.backends.base import DisabledBackend
from celery.utils.time import maybe_iso8601, maybe_make_aware
from celery.worker import state

from ..failure import MAX_REASON, cut
from .feed import Job

RERUN_HEADER = "x-fairlead-rerun"
CHECKED = "checked"  # the header's value if the agent has found no open chord

BACKEND_PAUSE = 5.0  # seconds for which a copy is put off while the result backend fails
MAX_PAUSES = 60


def prepare(job: Job, request: Any) -> None:
    """Delete the results that the original has left, if this job is a copy. If it cannot run now, settle it."""
    message, backend = job.message, request.task.backend
    if RERUN_HEADER not in message.headers or isinstance(backend, DisabledBackend):
        return
    try:
        workflow = request._payload[2] or {}
        following = list(_signatures([workflow.get("chain"), workflow.get("callbacks")]))
        if message.attempt == 1 and message.headers[RERUN_HEADER] != CHECKED and _has_open_chord(backend, workflow, following):
            job.settle("reject", reason="it is a rerun of a task whose chord has not ended: retry it once the chord has ended")
            return
        for task_id in dict.fromkeys([request.id, *_ids(following)]):
            if message.attempt == 1 or not _is_stored_since(backend, task_id, message.enqueued_at):  # else an earlier attempt has stored it
                state.successful_requests.discard(task_id)
                with suppress(NotImplementedError):
                    backend.forget(task_id)
        if hasattr(backend, "redis"):  # the backend's class cannot be imported without that library
            _reopen_chords(backend, following)
    except Exception as problem:  # a backend may raise anything
        reason = cut(f"the results of its original could not be deleted: {problem!r}", MAX_REASON)
        if message.snoozes < MAX_PAUSES:
            job.give_back(reason, BACKEND_PAUSE)
        else:
            job.settle("reject", reason=reason)


def _reopen_chords(backend: Any, following: list[dict[str, Any]]) -> None:
    """Delete the mark with which Celery 5.7 ignores the parts of a chord that has recently ended.

    Celery deletes it only when it sends the last part. A part that ended earlier would not count, and the callback would never run.
    """
    for group_id in _ids([one for one in following if one.get("subtask_type") in ("group", "chord")]):
        backend.delete(backend.get_key_for_group(group_id, ".c"))


def _signatures(part: Any) -> Iterator[dict[str, Any]]:
    """Yield signatures with their callbacks, and with the parts of their chains, groups and chords. Arguments are not searched."""
    if isinstance(part, (list, tuple)):
        for one in part:
            yield from _signatures(one)
    elif isinstance(part, dict):
        yield part
        inner = part.get("kwargs") or {} if part.get("subtask_type") in ("chain", "group", "chord") else {}
        yield from _signatures([_option(part, "link"), inner.get("tasks"), inner.get("header"), inner.get("body")])


def _option(signature: dict[str, Any], name: str) -> Any:
    return (signature.get("options") or {}).get(name)


def _ids(signatures: list[dict[str, Any]]) -> list[str]:
    return [task_id for signature in signatures if (task_id := _option(signature, "task_id"))]


def _has_open_chord(backend: Any, workflow: dict[str, Any], following: list[dict[str, Any]]) -> bool:
    """Report whether a chord's callback has no result yet. The agent cannot tell that from a pickled or compressed message."""
    callbacks = [workflow.get("chord")]
    callbacks += [one["kwargs"].get("body") if one.get("subtask_type") == "chord" else _option(one, "chord") for one in following]
    each = (_ids(list(_signatures(callback))) for callback in callbacks)
    return any(ids and all(backend.get_task_meta(task_id, cache=False)["status"] == states.PENDING for task_id in ids) for ids in each)


def _is_stored_since(backend: Any, task_id: str, moment: datetime) -> bool:
    done = backend.get_task_meta(task_id, cache=False).get("date_done")
    return bool(done) and maybe_make_aware(maybe_iso8601(done)) >= moment
