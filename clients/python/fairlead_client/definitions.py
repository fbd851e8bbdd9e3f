"""Typed jobs: one definition ties a queue, a kind, a payload and an output together."""

from __future__ import annotations

import inspect
import json
from collections.abc import Awaitable, Coroutine, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial, update_wrapper
from typing import Any, Callable, Generic, TypeVar, overload

from . import kinds
from .aio import in_thread, wait_async
from .batch import BatchResult, publish_batch
from .errors import Duration, FairleadError, Reject
from .lookup import Job, wait
from .messages import AsyncMessage, Message
from .outcome import with_cause
from .publishing import Published, publish
from .retries import Retry
from .rows import OutboxRow, outbox_row
from .scheduling import Schedule, schedule
from .schemas import Schema
from .signalling import Signalled, signal
from .values import AnyTenant, Name

In = TypeVar("In")
Out = TypeVar("Out")

_KIND = "_fairlead_kind"  # the attribute in which a definition's handler has its kind


class JobDefinition(Generic[In, Out]):
    """One kind of job, with the types of its payload and its output. Create it with :func:`define_job`. Any thread may use it."""

    def __init__(self, queue: str, kind: str, input: type[In], output: type[Out], retry: Retry | None = None) -> None:
        for name, value in (("queue", queue), ("kind", kind)):
            # The agent trims a kind, which then would not match its handler.
            if not isinstance(value, str) or not value or value != value.strip():
                raise ValueError(f"{name} is {value!r}: use a name without spaces around it")
        if retry is not None and not isinstance(retry, Retry):
            raise TypeError(f"retry is {retry!r}: write Retry(max_attempts=3, backoff=['10s', '1m'])")
        self.queue = queue
        self.kind = kind
        self._input = Schema(input)
        self._output = Schema(output)
        self._retry = retry

    def publish(self, payload: In, *, key: Name | None = "", id: Name | None = "", **options: Any) -> Published:
        """Validate a payload, and store it as JSON. It takes the options of :func:`publish`, except ``kind`` and ``content_type``.

        Raises :class:`FairleadError` with the code ``invalid_payload``, and sends nothing, if the payload does not fit its type, or
        if a part of it would be lost or replaced on its way.
        """
        return publish(self.queue, key=key, id=id, **self._draft(payload, options))

    async def publish_async(self, payload: In, *, key: Name | None = "", id: Name | None = "", **options: Any) -> Published:
        """Like :meth:`publish`, for asyncio."""
        return await in_thread(partial(self.publish, payload, key=key, id=id, **options))

    def publish_batch(self, jobs: Iterable[tuple[In, Mapping[str, Any]]], *, socket: str | None = None) -> list[BatchResult]:
        """Store jobs as :func:`publish_batch` does. Each is a pair of a payload and its options, such as ``(doc, {"key": "acme"})``.

        If any payload is not valid, it raises as :meth:`publish` does, and sends nothing.
        """
        drafts = []
        for index, job in enumerate(jobs):
            if not isinstance(job, (tuple, list)) or len(job) != 2 or not isinstance(job[1], Mapping):
                raise TypeError(f"jobs[{index}] is not a pair: write each job as (payload, {{'key': …}})")
            drafts.append(self._draft(*job, name=f"the payload of jobs[{index}]"))
        return publish_batch(self.queue, drafts, socket=socket)

    async def publish_batch_async(self, jobs: Iterable[tuple[In, Mapping[str, Any]]], *, socket: str | None = None) -> list[BatchResult]:
        """Like :meth:`publish_batch`, for asyncio."""
        return await in_thread(partial(self.publish_batch, jobs, socket=socket))

    def outbox_row(self, payload: In, **options: Any) -> OutboxRow:
        """Validate a payload as :meth:`publish` does, and return its job as :func:`outbox_row` does."""
        return outbox_row(self.queue, **self._draft(payload, options))

    def schedule(self, name: Name, payload: In, **options: Any) -> Schedule:
        """Validate a payload as :meth:`publish` does, and set a schedule that publishes it. It takes the options of :func:`schedule`."""
        return schedule(self.queue, name, **self._draft(payload, options))

    async def schedule_async(self, name: Name, payload: In, **options: Any) -> Schedule:
        """Like :meth:`schedule`, for asyncio."""
        return await in_thread(partial(self.schedule, name, payload, **options))

    @overload
    def handle(  # type: ignore[overload-overlap] # the two forms overlap only if Out is awaitable, which JSON is not
        self, function: Callable[[In, AsyncMessage], Awaitable[Out]]
    ) -> Callable[[AsyncMessage], Coroutine[Any, Any, None]]: ...

    @overload
    def handle(self, function: Callable[[In, Message], Out]) -> Callable[[Message], None]: ...

    def handle(self, function: Callable[[In, Any], Any]) -> kinds.Function:
        """Return a handler that calls ``function(payload, message)``, and stores the result as the job's output.

        A job with an invalid payload is rejected, and an invalid result fails the attempt. A worker takes one such handler, or a list.
        """
        if not callable(function) or inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"the handler for the kind {self.kind!r} has to be a function, and not a generator")

        def run(message: Message) -> None:
            self._set_output(message, function(self._begin(message), message))

        async def run_async(message: Message) -> None:
            self._set_output(message, await function(self._begin(message), message))

        handler = kinds.by_kind({self.kind: run_async if kinds.is_async(function) else run})
        update_wrapper(handler, function)  # @work starts a handler whose module is the main script
        setattr(handler, _KIND, self.kind)
        return handler

    def result(
        self,
        seq: int | None = None,
        *,
        id: Name | None = None,
        key: Name | AnyTenant | None = None,
        timeout: Duration | None = None,
        socket: str | None = None,
    ) -> Out:
        """Wait for a job as :func:`wait` does, and return its output. The queue needs a history.

        Raises :class:`FairleadError` with the code ``wait_timeout``, ``job_failed`` or ``invalid_output``, besides the errors of wait.
        """
        return self._read_output(wait(self.queue, seq, id=id, key=key, timeout=timeout, socket=socket))

    async def result_async(
        self,
        seq: int | None = None,
        *,
        id: Name | None = None,
        key: Name | AnyTenant | None = None,
        timeout: Duration | None = None,
        socket: str | None = None,
    ) -> Out:
        """Like :meth:`result`, for asyncio."""
        return self._read_output(await wait_async(self.queue, seq, id=id, key=key, timeout=timeout, socket=socket))

    def signal(self, name: str, value: object = True, **options: Any) -> Signalled:
        """Send a signal to a job in this definition's queue. It takes the options of :func:`signal`."""
        return signal(self.queue, name, value, **options)

    async def signal_async(self, name: str, value: object = True, **options: Any) -> Signalled:
        """Like :meth:`signal`, for asyncio."""
        return await in_thread(partial(self.signal, name, value, **options))

    def _draft(self, payload: In, options: Mapping[str, Any], name: str = "the payload") -> dict[str, Any]:
        """Return the arguments for an untyped publish of a payload."""
        if fixed := options.keys() & {"data", "kind", "content_type"}:
            raise TypeError(f"a job definition sets {min(fixed)} itself: leave it out")
        try:
            return {**options, "data": self._input.write(payload), "kind": self.kind, "content_type": "application/json"}
        except ValueError as problem:
            raise FairleadError("invalid_payload", f"{name} is not valid: {problem}", status=400) from None

    def _begin(self, message: Message) -> Any:
        """Say how the job is retried, and return its payload. Catching errors here would miss those that the job's steps report."""
        message._on_failure = None
        if self._retry:
            self._retry._apply(message)
        try:
            return self._input.read(message.json()) if message.data else self._read_empty()
        except (json.JSONDecodeError, UnicodeDecodeError) as problem:
            raise with_cause(Reject(f"the payload is not JSON: {problem}"), "invalid_payload") from None
        except (ValueError, RecursionError) as problem:
            raise with_cause(Reject(f"the payload is not valid: {problem}"), "invalid_payload") from None

    def _read_empty(self) -> Any:
        """Return the payload of a job that has none, such as a schedule's tick: None, or else an object with its defaults."""
        with suppress(ValueError):
            return self._input.read(None)
        try:
            return self._input.read({})
        except ValueError as problem:
            raise ValueError(f"it is empty, which reads as {{}}: {problem}") from None

    def _set_output(self, message: Message, value: object) -> None:
        try:
            text = self._output.write_result(value, f"the output of {message!r}")
        except ValueError as problem:
            raise _invalid_output(problem) from None
        if value is not None:
            message.output = json.loads(text)

    def _read_output(self, job: Job) -> Out:
        if not job.ended:
            raise FairleadError("wait_timeout", f"the job is still {job.state}")
        if job.state != "done":
            error = f": {job.attempts[-1].error}" if job.attempts and job.attempts[-1].error else ""
            raise FairleadError("job_failed", f"the job is {job.state}{error}", reason=job.state)
        if job.kind and job.kind != self.kind:
            raise _invalid_output(f"the job has the kind {job.kind!r}, not {self.kind!r}")
        if job.output_dropped:
            raise _invalid_output("it was dropped, because it was too large or could not be sent")
        try:
            output: Out = self._output.read(job.output)
        except ValueError as problem:
            raise _invalid_output("the job has none: check that its queue has a history" if job.output is None else problem) from None
        return output


def _invalid_output(problem: object) -> FairleadError:
    return FairleadError("invalid_output", f"the output is not valid: {problem}")


@overload
def define_job(queue: str, kind: str, *, input: type[In], output: type[Out], retry: Retry | None = None) -> JobDefinition[In, Out]: ...


@overload
def define_job(queue: str, kind: str, *, input: type[In], output: None, retry: Retry | None = None) -> JobDefinition[In, None]: ...


@overload
def define_job(queue: str, kind: str, *, input: type[In], retry: Retry | None = None) -> JobDefinition[In, Any]: ...


def define_job(queue: str, kind: str, *, input: Any, output: Any = Any, retry: Retry | None = None) -> JobDefinition[Any, Any]:
    """Define one kind of job. ``input`` and ``output`` are dataclasses, pydantic models, or types such as ``str`` and ``list[Page]``.

    Without ``output``, the handler may return any value that can be written as JSON. An unsupported type raises a TypeError.
    ``retry`` gives this kind its own attempts and backoff.
    """
    return JobDefinition(queue, kind, input, output, retry)


def index_by_kind(handlers: Sequence[kinds.Function]) -> dict[str, kinds.Function]:
    """Return the handlers of several definitions by their kinds."""
    table: dict[str, kinds.Function] = {}
    for handler in handlers:
        kind = getattr(handler, _KIND, None)
        if kind is None:
            raise TypeError("a list takes only results of definition.handle(…): for other handlers, pass a dictionary by kind")
        if kind in table:
            raise ValueError(f"two handlers have the kind {kind!r}: rename one kind, or give each its own worker")
        table[kind] = handler
    return table
