"""The bootstep that makes a Celery worker pull only for free slots, and hold each job until its task ends."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

import logging
import time
from contextlib import suppress
from functools import partial
from typing import Any

from celery import bootsteps, signals
from celery.exceptions import ImproperlyConfigured, WorkerShutdown
from celery.platforms import EX_FAILURE

from .. import failure_log
from ..errors import FairleadError
from ..failure import MAX_REASON, cut
from . import startup
from .attempt import Attempt
from .envelope import MAX_DELAY, RETRY_HEADER, due
from .errors import Unavailable, translated
from .feed import Demand, Job
from .grace import delay_in_grace
from .options import Options, check_backend
from .stuck import StuckTasks
from .tenants import picker
from .transport import Transport

log = logging.getLogger("fairlead_client")

MAX_EARLY = 1.0
"""Seconds that a task may wait in the worker for its ETA, as it does when two clocks differ."""

STILL_RUNS = 2.0
"""Seconds for which a job is put off when it comes back to the worker that runs it, as after a restart of the agent."""

ACCEPT_WAIT = 5.0
"""Seconds that a stopping worker waits for its child processes to confirm the tasks that it has sent them."""


class Step(bootsteps.StartStopStep):
    """Owns the channel of a worker's tasks. It outlives restarts of the consumer, as running tasks do."""

    label = "Fairlead"
    requires = ("celery.worker.consumer.tasks:Tasks",)

    def __init__(self, consumer: Any, **kwargs: Any) -> None:
        super().__init__(consumer, **kwargs)
        self._consumer = consumer
        self._channel: Any = None
        self._checked: set[str] = set()  # at the start
        self._attempts: set[Attempt] = set()
        self._stopping = False
        self._stuck = StuckTasks(self._attempts.copy, lambda: self._channel.flush())

    def include_if(self, consumer: Any) -> bool:
        return isinstance(consumer.conninfo.transport, Transport)

    def start(self, consumer: Any) -> None:
        earlier, self._channel = self._channel, consumer.task_consumer.channel
        if earlier is not None:
            self._channel.take_over(earlier)
        self._channel.owner = self
        if not self._checked:
            self._check_setup()
        self._stuck.start(forks=self._forks())
        signals.task_received.connect(self._on_received, sender=consumer)
        signals.worker_shutting_down.connect(self._on_shutting_down)
        consumer.close = self._before_close  # the worker calls it, if it is there, before it stops any step
        for attempt in self._unconfirmed():  # a restart has flushed them from the pool
            attempt.abandon()

    def stop(self, consumer: Any) -> None:
        if self._channel is not None:
            self._channel.stop_feed()
        for attempt in list(self._attempts):
            if not attempt.submitted and not attempt.opaque:  # an opaque one may be running, and is acked when it ends
                attempt.abandon()

    def shutdown(self, consumer: Any) -> None:
        """Settle what the pool has left unfinished. The channel closes afterwards, and waits for the agent's answer."""
        self._stuck.end()
        signals.task_received.disconnect(self._on_received, sender=consumer)
        signals.worker_shutting_down.disconnect(self._on_shutting_down)
        for attempt in list(self._attempts):
            attempt.abandon()

    # ---- starting ----

    def _check_setup(self) -> None:
        app = self._consumer.app
        stored = [queue for queue in self._consumer.task_consumer.queues if queue.name not in self._channel.connection.listeners]
        names, given = [queue.name for queue in stored], self._channel.connection.client.transport_options
        try:
            has_tenants = picker(app) is not None
            if isinstance(app.connection_for_write().transport, Transport):
                check_backend(app)
            with translated():
                queues = self._channel.options.queues.check(names)
                if mismatch := self._channel.options.capsule_mismatch(names):
                    raise ImproperlyConfigured(f"{mismatch}: name the capsule's queues with -Q, or change broker_transport_options['capsule']")
                of_options = list(startup.of_options(given, self._channel.options, names))
        except Unavailable:
            raise  # Celery connects again
        except (FairleadError, ImproperlyConfigured, ValueError) as problem:
            log.critical("the worker cannot start: %s", problem)
            raise WorkerShutdown(EX_FAILURE) from None
        self._checked.update(names)

        for queue in queues:
            if has_tenants and not queue.definition["fair_share"]["enabled"]:
                log.warning("queue %s serves tenants in order of arrival: set fair_share: true for it in the agent's configuration", queue.name)
        for warning in (*of_options, *startup.of_arguments(given, stored), *startup.of_tasks(self._consumer, self._slots())):
            log.warning("%s", warning)

    # ---- the channel's owner ----

    def accepts(self, queue: str) -> bool:
        """Check a queue that remote control adds, because a wrong name must not end the worker."""
        if queue not in self._checked:
            try:
                with suppress(Unavailable), translated():  # the feed waits for the agent
                    self._channel.options.queues.check([queue])
            except (FairleadError, ValueError) as problem:
                log.error("queue %s is not consumed: %s", queue, problem)
                self._consumer.call_soon(self._consumer.cancel_task_queue, queue)
                return False
        return True

    def demand(self, queues: list[str]) -> Demand | None:
        if self._stopping:
            return None
        options: Options = self._channel.options
        return options.demand(queues, self._slots(), helper=not self._forks())

    def _slots(self) -> int:
        pool, autoscaler = self._consumer.pool, self._consumer.controller.autoscaler
        if autoscaler is not None:
            slots = autoscaler.max_concurrency  # it grows the pool for tasks that have arrived
        else:
            slots = pool.limit if pool.is_green else pool.num_processes  # gevent counts only its busy greenlets
        return max(int(slots), 1)

    def _forks(self) -> bool:
        """Report whether tasks run in child processes."""
        return bool(self._consumer.pool.uses_semaphore)

    def admits(self, job: Job, message: Any) -> bool:
        early = (due(message.headers) or 0) - time.time()
        if early > 0 and RETRY_HEADER in job.message.headers:  # an operator has woken it
            message.headers["eta"], early = None, 0
        if early > MAX_EARLY:
            job.give_back("its ETA has not come", min(early, MAX_DELAY))
        elif job.message.attempt > 1 and any(attempt.is_of(job) for attempt in list(self._attempts)):
            job.give_back("an earlier attempt still runs in this worker", STILL_RUNS)
        elif (unknown := self._unknown_task(message)) and (delay := delay_in_grace(job.message, self._channel.options.socket)):
            failure_log.report(job.message, f"it waits for a worker that knows its task: {unknown}", logging.WARNING, cause="unknown_kind")
            job.give_back(cut(unknown, MAX_REASON), delay, cause="unknown_kind")
        return not job.settled

    def _unknown_task(self, message: Any) -> str:
        """Return the reason to report if this worker lacks the message's task, or "". The agent recognises its first words."""
        name = message.headers.get("task")
        if isinstance(name, str) and name not in self._consumer.strategies:
            return f"NotRegistered: the worker {self._consumer.hostname} has no task {name!r}"
        return ""

    def objection(self, message: Any) -> str:
        if unknown := self._unknown_task(message):
            return unknown
        try:
            message.decode()
        except Exception as problem:  # a serializer may raise anything
            return f"{type(problem).__name__}: {problem}"
        return ""

    def _on_received(self, request: Any, **_: Any) -> None:
        tag = request.message.delivery_tag
        if job := self._channel.job(tag):
            self._attempts.add(Attempt(job, request, self._consumer.pool, partial(self._channel.claim, tag), self._attempts.discard))

    # ---- stopping ----

    def _on_shutting_down(self, **_: Any) -> None:
        """Stop pulling at the signal: in a solo worker the loop only notices it after the running task."""
        self._stopping = True
        self._channel.stop_feed()
        self._stuck.begin()

    def _before_close(self) -> None:
        """Let the child processes confirm their tasks. The pool forgets unconfirmed ones when it stops, although they may run."""
        consumer = self._consumer
        self._on_shutting_down()
        self.stop(consumer)
        if consumer.hub is not None and not consumer.hub.readers and consumer.pool.active and self._unconfirmed():
            consumer.pool.register_with_event_loop(consumer.hub)  # Celery 5.2 has already reset the loop
        end = time.monotonic() + ACCEPT_WAIT
        while consumer.hub is not None and consumer.pool.active and self._unconfirmed() and time.monotonic() < end:
            with suppress(WorkerShutdown):
                consumer.hub.run_once()

    def _unconfirmed(self) -> list[Attempt]:
        return [attempt for attempt in list(self._attempts) if attempt.submitted and not attempt.started] if self._forks() else []
