"""Follows one task through Celery's pool, and settles its job when it ends.

=========================================  ==========================================================
the task                                   its job
=========================================  ==========================================================
succeeds, retries, is ignored or revoked   ack
raises what it lists in ``throws``         ack
fails, or is rejected                      reject: a dead letter
is requeued or interrupted, with late ack  nack: another attempt, or after the last one a dead letter
is interrupted, with early ack             reject, because it must not run twice
never reached the pool                     snooze: no attempt is used
=========================================  ==========================================================

Whatever becomes a dead letter here also gets a final state in the result backend. An ack or a reject that follows an unexpected error
has the cause "error", so that the agent counts the failure.

Celery's versions differ in what they make of a rejection or a crash. A request announces its decision with an event, even if events are
off. So an attempt follows that event, and only records a failure that Celery has not.

Until its request is given to the pool, the message's ack or reject settles the job. That is all that is ever seen of a task whose own
``Strategy`` runs it in another way, as those of celery-batches do.
"""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

import logging
import signal
import threading
from contextlib import suppress
from functools import partial
from typing import Any, Callable

from billiard import einfo
from billiard.einfo import ExceptionInfo
from celery import signals, states
from celery.backends.base import DisabledBackend
from celery.exceptions import Ignore, Reject, Retry, TaskRevokedError, TimeLimitExceeded, WorkerLostError
from celery.utils.serialization import get_pickled_exception
from celery.utils.time import maybe_iso8601, maybe_make_aware
from celery.worker import state
from kombu.utils.encoding import safe_repr

from .. import stacks
from ..failure import MAX_REASON, MAX_SUMMARY, cut
from . import reruns
from .errors import Unavailable
from .feed import Job
from .running import on_behalf_of
from .startup import has_own_strategy

log = logging.getLogger("fairlead_client")

HOOKS = ("execute_using_pool", "on_accepted", "on_success", "on_failure", "on_timeout", "acknowledge", "reject", "send_event")
"""The methods of a request that are wrapped. That is done on the instance, because apps have request classes of their own."""

_WRAPPER: Any = getattr(einfo, "ExceptionWithTraceback", ())  # billiard 3, which Celery 5.2 uses, does not wrap exceptions


class Attempt:
    """One delivery of a task. Its methods run where the pool calls back: in the worker's loop, or in the task's thread or greenlet."""

    def __init__(self, job: Job, request: Any, pool: Any, claim: Callable[[], object], forget: Callable[[Attempt], None]) -> None:
        self.submitted = False  #: the pool has it, so it may have begun
        self.started = False  #: the pool has confirmed that
        self.opaque = has_own_strategy(request.task)  #: it may run although it is not submitted
        self._job = job
        self._request = request
        self._pool = pool
        self._claim = claim
        self._forget = forget
        self._requeued = False
        self._raised = False  # the task itself has raised, and not the pool
        self._events: set[str] = set()  # the types that the request has announced
        self._killed = False  # at the queue's timeout
        self._thread: int | None = None  # the one in which the pool has confirmed it
        for name in HOOKS:
            setattr(request, name, partial(getattr(self, f"_{name}"), getattr(request, name)))
        job.on_revoked = self._interrupt
        job.on_answered = self._release

    def is_of(self, job: Job) -> bool:
        """Report whether another delivery is of the same job."""
        return (job.message.queue, job.message.seq) == (self._job.message.queue, self._job.message.seq)

    def abandon(self) -> None:
        """Settle a task that the pool will not finish."""
        if self.submitted:
            self._end(WorkerLostError("the worker stopped before the task ended"), stored=False)
        else:
            self._claim()
            self._job.give_back("its worker stopped")
            self._forget(self)

    def is_dispensable(self) -> bool:
        """Report whether the task runs although its job is revoked, and whether nothing is lost if it is cut off.

        A task without ``acks_late`` runs at most once. So if only its lease is gone, this run is its only chance.
        """
        reason = self._job.message.revoked_reason
        return self.started and bool(reason) and (reason in ("cancelled", "timeout") or bool(self._request.task.acks_late))

    def expect_shutdown(self) -> None:
        """Let a stop of the agent revoke a task that may run again. Any other task keeps its job, so that a late agent still gets its result."""
        if self._request.task.acks_late:
            self._job.allow_cut_off()

    def report_stuck(self) -> None:
        log.error("Task %s ignores its revocation and is abandoned, because the worker is stopping", self._request.humaninfo())
        if not self._pool.uses_semaphore:  # else it runs in another process
            stacks.report(self._request.humaninfo(), stacks.of_thread(self._thread))

    def kill(self) -> None:
        """Kill the child process that runs the task."""
        self._pool.terminate_job(self._request.worker_pid, signal.SIGKILL)

    # ---- the request's methods ----

    def _execute_using_pool(self, execute: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        self._claim()
        if not self._may_start():
            state.task_ready(self._request)
            self._release()
            raise TaskRevokedError(self._request.id)  # on which the worker frees the pool's slot
        self.submitted = True
        try:
            with on_behalf_of(self._request.message):
                result = execute(*args, **kwargs)
        except BaseException as problem:
            self._end(problem, stored=False)
            raise
        # Threads and greenlets do not call back if Celery's own code raises, as it does while the result backend is down.
        if hasattr(result, "f"):
            result.f.add_done_callback(lambda future: self._vanished(None if future.cancelled() else future.exception()))
        elif hasattr(result, "link"):
            result.link(lambda greenlet: self._vanished(getattr(greenlet, "exception", None)))
        return result

    def _on_accepted(self, on_accepted: Callable[..., Any], *args: Any, **kwargs: Any) -> None:
        self.started, self._thread = True, threading.get_ident()
        on_accepted(*args, **kwargs)
        if self._job.message.revoked_reason:
            self._interrupt()

    def _on_success(self, on_success: Callable[..., Any], outcome: Any, **kwargs: Any) -> None:
        if isinstance(outcome, ExceptionInfo):  # a thread's task has raised SystemExit
            self._request.on_failure(outcome)
            return
        try:
            if not self._killed:
                on_success(outcome, **kwargs)  # which calls on_failure if the task has raised
        except BaseException as problem:
            self._end(problem if outcome[0] else None, stored=False)
            raise
        self._end(None)

    def _on_failure(self, on_failure: Callable[..., Any], info: Any, *args: Any, **kwargs: Any) -> None:
        problem = info.exception.exc if isinstance(info.exception, _WRAPPER) else info.exception
        try:
            if not self._killed:
                with on_behalf_of(self._request.message):
                    on_failure(info, *args, **kwargs)
        finally:
            self._raised = bool(kwargs.get("return_ok"))
            if self._raised or not isinstance(problem, TimeLimitExceeded):  # else it still runs, and on_timeout follows
                self._end(get_pickled_exception(problem), info.traceback, stored=not isinstance(problem, Reject))

    def _on_timeout(self, on_timeout: Callable[..., Any], soft: bool, timeout: float) -> None:
        try:
            with on_behalf_of(self._request.message):
                on_timeout(soft, timeout)
        finally:
            if not soft:
                self._end(TimeLimitExceeded(timeout))

    def _acknowledge(self, acknowledge: Callable[[], Any]) -> None:
        acknowledge()
        if not self.submitted:  # this ack frees a slot, but Celery leaves it to a loop that may be asleep
            self._job.feed.wake()

    def _reject(self, reject: Callable[..., Any], requeue: bool = False) -> None:
        if not self._request.acknowledged:
            self._requeued = requeue
        reject(requeue=requeue)

    def _send_event(self, send_event: Callable[..., Any], type: str, **fields: Any) -> None:
        self._events.add(type)
        send_event(type, **fields)

    # ---- deciding ----

    def _may_start(self) -> bool:
        """Report whether the task may run. If not, its job is settled."""
        job = self._job
        if not job.settled and not job.message.revoked_reason:
            reruns.prepare(job, self._request)
        if job.settled:
            return False
        if job.message.revoked_reason == "cancelled":
            state.revoked.add(self._request.id)  # Celery reports it as revoked instead of running it
        elif job.message.revoked_reason:
            kind = TimeLimitExceeded if job.message.revoked_reason == "timeout" else WorkerLostError
            self._end(kind(f"its job was revoked before it started: {job.message.revoked_reason}"), stored=False)
        elif job.message.attempt > 1 and not self._request.task.acks_late:
            if self._stored_state() in (states.SUCCESS, states.REVOKED):  # only its ack was lost
                job.settle("ack")
            else:
                reason = "an earlier attempt was lost or timed out, and a task without acks_late runs at most once"
                self._end(WorkerLostError(reason), stored=False)
        return not job.settled

    def _interrupt(self) -> None:
        """Stop a running task whose job the agent has revoked, if the pool can."""
        request, reason = self._request, self._job.message.revoked_reason
        if self.opaque and not self.submitted and reason == "timeout":  # its ack may never come, as after a crash of its batch
            self._claim()
            self._job.settle("nack", reason="it was not acked before the timeout")
            self._forget(self)
        if not self.started or self._job.settled:
            return
        with suppress(NotImplementedError), on_behalf_of(request.message):
            if reason == "cancelled":
                request.terminate(self._pool)
            elif reason == "timeout":  # not terminate, which reports the task as revoked although another attempt may follow
                self._pool.terminate_job(request.worker_pid, signal.SIGKILL)
                self._killed = True
            elif request.task.acks_late and request.app.conf.worker_cancel_long_running_tasks_on_connection_loss:
                request.cancel(self._pool)

    def _vanished(self, problem: BaseException | None) -> None:
        if not self._job.settled:
            self._end(problem or WorkerLostError("the task ended without a result"), stored=False)

    def _end(self, problem: BaseException | None, traceback: str | None = None, *, stored: bool = True) -> None:
        """Settle the job. ``stored`` says that Celery has dealt with the result backend, unless it has requeued the task."""
        request, message = self._request, self._job.message
        if self._job.settled:
            return
        if self._killed:
            problem, traceback, stored = TimeLimitExceeded(f"the timeout of queue {message.queue}"), None, False
        elif request._already_cancelled:
            problem, traceback, stored = WorkerLostError("the worker cancelled the task"), None, False
        elif isinstance(problem, (SystemExit, KeyboardInterrupt)):  # as a result, it would end the process that reads it
            problem = WorkerLostError(f"the task was interrupted by {problem!r}")
        recovered = "task-succeeded" in self._events or "task-retried" in self._events  # even if its process has crashed
        if problem is None or recovered or isinstance(problem, (Retry, Ignore)) or request._already_revoked:
            self._job.settle("ack", **self._retried_error(problem, traceback))
        elif self._raised and stored and not self._requeued and self._expects(problem):
            self._job.settle("ack")
        else:
            refused = isinstance(problem, Reject) and not isinstance(problem.reason, Unavailable)  # else its retry could not be sent
            again = request.task.acks_late and (self._requeued or not stored and not refused)
            if (self._requeued or not stored) and "task-failed" not in self._events and self._is_final(again):
                self._store_failure(problem, traceback)
            cause = {"cause": "error"} if self.submitted and not again and not refused else {}
            self._job.settle("nack" if again else "reject", reason=_reason(problem, traceback), **cause)
        state.task_ready(request)
        self._release()

    def _expects(self, problem: BaseException) -> bool:
        throws = self._request.task.throws or ()
        return isinstance(problem, throws if isinstance(throws, type) else tuple(throws))

    def _retried_error(self, problem: BaseException | None, traceback: str | None) -> dict[str, str]:
        """Return the fields that make an ack count as a failure, if Celery retries the task because of an error. A task that polls has none."""
        error = problem if "task-retried" in self._events else None  # Celery can also retry a crash
        if isinstance(problem, Retry):
            handling = "During handling of the above exception" in (traceback or "")  # only this text leaves a child process
            error = get_pickled_exception(problem.exc) or (problem if handling else None)
        return {} if error is None or self._expects(error) else {"cause": "error", "reason": _reason(error, traceback)}

    def _is_final(self, again: bool) -> bool:
        """Report whether this delivery has to store the task's failure."""
        message, request = self._job.message, self._request
        if message.attempt == message.max_attempts:
            return True
        # A revoked job comes again whatever is settled. That delivery calls the errbacks, unless it finds that this one has.
        remembered = request.store_errors and not isinstance(request.task.backend, DisabledBackend)
        return not again and (remembered or not message.revoked_reason)

    def _release(self) -> None:
        """Break the cycle with the request, whose arguments may be large."""
        self._forget(self)
        for name in HOOKS:
            vars(self._request).pop(name, None)

    # ---- the result backend ----

    def _stored_state(self) -> str:
        """Return the state that an attempt of this job has stored. An older one is of another task with the same id."""
        try:
            meta = self._request.task.backend.get_task_meta(self._request.id, cache=False)
            if maybe_make_aware(maybe_iso8601(meta["date_done"])) >= self._job.message.enqueued_at:
                return str(meta["status"])
        except Exception as problem:  # there is no backend, it is down, or it has no result
            log.debug("%s has no stored state: %r", self._request, problem)
        return str(states.PENDING)

    def _store_failure(self, problem: BaseException, traceback: str | None) -> None:
        """Report the failure as Celery does for a crashed task, so that nobody waits for a dead letter."""
        request = self._request
        if self._stored_state() in states.READY_STATES:
            return
        log.error("Task %s is a dead letter: %r", request.humaninfo(), problem)
        info = _exception_info(problem)
        traceback = traceback or info.traceback
        try:
            with on_behalf_of(request.message):
                request.task.backend.mark_as_failure(request.id, problem, traceback, request=request._context, store_result=request.store_errors)
                signals.task_failure.send(
                    sender=request.task, task_id=request.id, exception=problem, args=request.args, kwargs=request.kwargs,
                    traceback=problem.__traceback__, einfo=info,
                )  # fmt: skip
            request.send_event("task-failed", exception=safe_repr(problem), traceback=traceback)
        except Exception:
            log.exception("the failure of %s could not be stored", request.humaninfo())


def _exception_info(problem: BaseException) -> Any:
    try:
        raise problem  # ExceptionInfo needs a traceback
    except BaseException:
        return ExceptionInfo()


def _reason(problem: BaseException, traceback: str | None) -> str:
    """Return the exception, and as much of the end of its traceback as the agent keeps."""
    title = cut(safe_repr(problem), MAX_SUMMARY)
    tail = (traceback or "").encode(errors="replace")[len(title.encode()) + 1 - MAX_REASON :].decode(errors="ignore")
    return f"{title}\n{tail}".rstrip()
