"""The kombu channel: routes what is published, and connects consumers to feeds and listeners."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

import logging
import socket
from contextlib import closing, suppress
from functools import partial
from typing import Any, Callable, Protocol

from kombu.transport import virtual

from .. import failure_log
from ..errors import FairleadError
from ..failure import MAX_REASON, cut
from ..lookup import jobs, purge
from ..outages import without_waiting
from . import parts
from .envelope import Envelope, read_envelope
from .errors import BrokerError, translate, translated
from .feed import Demand, Feed, Job
from .inbox import Inbox
from .listeners import Listener, is_broadcast, topic_for, topics_of
from .outgoing import declaring_to_publish, sending, stop_declaring, store, within_timeout
from .routes import Routes, destination
from .running import name_delivery
from .tenants import TENANT, Call

log = logging.getLogger("fairlead_client")

PREFETCH = 100  # jobs that a plain kombu consumer holds if it sets no prefetch count
GET_WAIT = 2.0  # seconds that basic_get waits for a job which a limit or another consumer may withhold


class Owner(Protocol):
    """The Celery worker whose tasks come through a channel."""

    def accepts(self, queue: str) -> bool:
        """Report whether a queue can be consumed."""

    def demand(self, queues: list[str]) -> Demand | None:
        """Return what to pull for these queues, or None if the worker is stopping."""

    def admits(self, job: Job, message: Any) -> bool:
        """Report whether Celery gets a message. If not, its job is settled."""

    def objection(self, message: Any) -> str:
        """Return why Celery cannot run a message, or "" if it can."""


class Channel(virtual.Channel):
    """Bindings are known only to the process that declares them, and queues only exist in the agent's file."""

    do_restore = False  # the agent takes back what is not settled

    def __init__(self, connection: Any, **kwargs: Any) -> None:
        super().__init__(connection, **kwargs)
        self.owner: Owner | None = None
        self.options = connection.options
        self._routes = Routes(self)
        self._prefetch = 0
        self._queues_by_tag: dict[str, str] = {}
        self._callbacks: dict[str, tuple[Callable[[Any], object], bool]] = {}  # of stored queues, with no_ack
        self._feed: Feed | None = None
        self._stopped: list[Feed] = []  # they may still hold jobs
        self._unacked: dict[str, tuple[Job, Any]] = {}  # with their messages, by delivery tag

    # ---- publishing ----

    def basic_publish(self, message: Envelope, exchange: str, routing_key: str, **given: Any) -> None:
        call = sending(message)
        if call is not None:
            stop_declaring(call.app)
            exchange, routing_key = destination(call, exchange, routing_key)
        self._inplace_augment_message(message, exchange, routing_key)
        try:
            with within_timeout(given):
                if exchange:
                    self._route(message, exchange, routing_key, call)
                else:
                    store(self.options, routing_key, message, call)
        except FairleadError as error:
            raise translate(error) from None

    def _next_delivery_tag(self) -> str:
        return ""  # a delivery gets its job's token

    def _route(self, message: Envelope, exchange: str, routing_key: str, call: Call | None) -> None:
        if call is not None:
            self._routes.declare(call.app)
        kind = self.typeof(exchange).type
        if is_broadcast(exchange, kind):
            for topic in topics_of(exchange, kind, routing_key):
                parts.send(topic, message, self.options.socket)
            return
        queues = self._lookup(exchange, routing_key)
        if call is not None and not queues:
            problem = f"no queue is bound to the exchange {exchange!r} with the routing key {routing_key!r}: add one to task_queues"
            raise BrokerError("unroutable", problem)
        for queue in queues:
            store(self.options, queue, message, call)

    # ---- queues ----

    def queue_declare(self, queue: str | None = None, passive: bool = False, **kwargs: Any) -> Any:
        declared = super().queue_declare(queue, passive, **kwargs)
        if declared.queue in self.connection.listeners or self._routes.declaring or not passive and declaring_to_publish():
            return declared  # a count needs the queue's leader, and a publish must not wait for one
        with translated():
            return declared._replace(message_count=self.options.queues.waiting(declared.queue) if passive else self._count(declared.queue))

    def _count(self, queue: str) -> int:
        """Count without failing. Publishers declare queues too, and the queues of events and remote control are not the agent's."""
        try:
            return int(without_waiting(partial(self.options.queues.waiting, queue, create=False)))  # a task need not wait for a count
        except ValueError:  # no queue of the agent can have this name
            return 0
        except FairleadError as error:
            if error.code != "unknown_queue":
                log.warning("queue %s is declared with a count of 0, because its jobs could not be counted: %s", queue, error)
            return 0

    def queue_bind(self, queue: str, exchange: str | None = None, routing_key: str = "", arguments: Any = None, **kwargs: Any) -> None:
        super().queue_bind(queue, exchange, routing_key, arguments, **kwargs)
        self._subscribe(queue)

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **kwargs: Any) -> None:
        if queue not in self.connection.listeners and if_empty and self.queue_declare(queue, passive=True).message_count:
            return
        for exchange, routing_key, _ in list(self.state.queue_bindings(queue)):
            self.queue_unbind(queue, exchange, routing_key)
        self.state.queue_bindings_delete(queue)
        self._purge(queue)
        self.connection.stop_listening(queue)
        self.connection.listeners.pop(queue, None)

    def _has_queue(self, queue: str, **_: Any) -> bool:
        with translated():
            try:
                return queue in self.connection.listeners or bool(self.options.queues.get(queue))
            except FairleadError as error:
                if error.code != "unknown_queue":
                    raise
                return False

    def _purge(self, queue: str) -> int:
        if queue in self.connection.listeners or not self._has_queue(queue):
            return 0
        name = self.options.queues.name(queue)
        with translated():
            removed = purge(name, socket=self.options.socket)
        _warn_of_delayed_jobs(name, self.options.socket)
        return removed

    # ---- consuming ----

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        self._prefetch = prefetch_count
        self.connection.inbox.post(self._adjust)

    def basic_consume(self, queue: str, no_ack: bool, callback: Callable[[Any], object], consumer_tag: str, **_: Any) -> None:
        self._queues_by_tag[consumer_tag] = queue
        self._subscribe(queue)
        if queue in self.connection.listeners:
            for listener in self.connection.listeners[queue].values():
                listener.start(self.connection.inbox, partial(self._hear, queue, callback))
        elif self.owner is None or self.owner.accepts(queue):
            self._callbacks[queue] = callback, no_ack
            self.connection.inbox.post(self._adjust)  # later, so that one feed serves all queues of the consumer

    def basic_cancel(self, consumer_tag: str) -> None:
        queue = self._queues_by_tag.pop(consumer_tag, None)
        if queue is None:
            return
        self.connection.stop_listening(queue)
        if self._callbacks.pop(queue, None):
            self.stop_feed()
            self.connection.inbox.post(self._adjust)

    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Any:
        with translated():
            if queue in self.connection.listeners or not self.options.queues.waiting(queue):
                return None
        got: list[Any] = []

        def deliver(job: Job) -> bool:
            feed.stop()
            return self._hand_over(job, got.append, no_ack)

        with closing(Inbox()) as inbox, suppress(socket.timeout):
            feed = Feed(Demand(self.options.queues.capsule([queue]), 1, False), self.options.socket, inbox, deliver)
            try:
                inbox.run_until_delivery(GET_WAIT)
            finally:
                self._retire(feed)
        return got[0] if got else None

    def stop_feed(self) -> None:
        """Pull no more jobs."""
        feed, self._feed = self._feed, None
        if feed is not None:
            self._retire(feed)

    def take_over(self, earlier: Channel) -> None:
        """Take the feeds of a worker's previous channel. Their tasks still run in its pool, so they use slots and can be revoked."""
        earlier.stop_feed()
        self._stopped, earlier._stopped = [*earlier._stopped, *self._stopped], []
        for feed in self._stopped:
            feed.move_to(self.connection.inbox)

    def _retire(self, feed: Feed) -> None:
        feed.stop()
        self._stopped = [*(old for old in self._stopped if not old.over), feed]

    def _adjust(self) -> None:
        """Replace the feed if the queues or the slots have changed."""
        queues, demand = list(self._callbacks), None
        if queues and self.owner is not None:
            demand = self.owner.demand(queues)
        elif queues:
            demand = self.options.demand(queues, self._prefetch or PREFETCH, helper=False)
        if self._feed is None or self._feed.demand != demand:
            self.stop_feed()
            if demand is not None:
                earlier = self._stopped if self.owner is not None else []  # a worker's tasks share its pool
                self._feed = Feed(demand, self.options.socket, self.connection.inbox, self._deliver, earlier)

    def _deliver(self, job: Job) -> bool:
        """Call the consumer of a job's queue. Where several names share that queue, any of their consumers will do."""
        for queue, (callback, no_ack) in list(self._callbacks.items()):  # a signal handler may cancel them
            if self.options.queues.name(queue) == job.message.queue:
                return self._hand_over(job, callback, no_ack)
        job.give_back("its consumer stopped")
        return False

    def _hand_over(self, job: Job, callback: Callable[[Any], object], no_ack: bool) -> bool:
        try:
            message = self._message(job)
        except (AttributeError, TypeError, ValueError) as problem:
            failure_log.report(job.message, f"it is a dead letter: {problem}")  # an error, because Celery never sees it
            job.feed.settle({"token": job.message.token, "result": "reject", "reason": cut(str(problem), MAX_REASON)})
            return False
        if self.owner is None or not job.message.revoked_reason:  # a worker has to report what became of a revoked task
            job.skip_if_late()
        if job.settled or self.owner is not None and not self.owner.admits(job, message):
            return False
        if no_ack and self.owner is None:
            job.settle("ack")
        else:
            self._unacked[message.delivery_tag] = job, message
        callback(message)
        return True

    def _message(self, job: Job) -> Any:
        envelope = read_envelope(job.message.data)
        envelope["properties"]["delivery_tag"] = job.message.token
        name_delivery(job.message, envelope["properties"])
        if job.message.attempt > 1:
            envelope["properties"]["delivery_info"]["redelivered"] = True
        if job.message.key:  # the queue's key_from may have found it
            envelope["headers"].setdefault(TENANT, job.message.key)
        return self.Message(envelope, channel=self)

    def _subscribe(self, queue: str) -> None:
        for exchange, routing_key, _ in list(self.state.queue_bindings(queue)):
            kind = self.typeof(exchange).type
            if is_broadcast(exchange, kind):
                listeners, topic = self.connection.listeners.setdefault(queue, {}), topic_for(exchange, kind, routing_key)
                if topic not in listeners:
                    with translated():
                        listeners[topic] = Listener(topic, self.options.socket)

    def _hear(self, queue: str, callback: Callable[[Any], object], envelope: Envelope) -> bool:
        route = envelope["properties"]["delivery_info"]
        if queue not in self._lookup(route.get("exchange"), route.get("routing_key") or ""):
            return False
        callback(self.Message(envelope, channel=self))
        return True

    # ---- settling ----

    def job(self, delivery_tag: str) -> Job | None:
        """Return the job of a message that is not acked, rejected or claimed. A broadcast has none."""
        return self._unacked.get(delivery_tag, (None,))[0]

    def claim(self, delivery_tag: str) -> Job | None:
        """Take over a message's job: acks and rejects of that message no longer settle it."""
        return self._unacked.pop(delivery_tag, (None,))[0]

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        if objection := self._objection(delivery_tag):  # Celery acks what it cannot decode
            self._settle(delivery_tag, "reject", reason=objection)
        else:
            self._settle(delivery_tag, "ack")

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        if requeue:
            self._settle(delivery_tag, "nack", delay="0s", reason="its consumer requeued it")
        else:
            self._settle(delivery_tag, "reject", reason=self._objection(delivery_tag) or "its consumer rejected it")

    def basic_recover(self, requeue: bool = False) -> None:
        for delivery_tag in list(self._unacked):
            self.basic_reject(delivery_tag, requeue=True)

    def _objection(self, delivery_tag: str) -> str:
        held = self._unacked.get(delivery_tag)
        return cut(self.owner.objection(held[1]), MAX_REASON) if held and self.owner is not None else ""

    def _settle(self, delivery_tag: str, result: str, **fields: object) -> None:
        if job := self.claim(delivery_tag):
            if job.on_answered is not None:
                job.on_answered()
            job.settle(result, **fields)
            if self.owner is None:
                job.feed.flush()

    def flush(self) -> None:
        """Wait until the agent has the settlements of the stopped feeds that hold nothing more."""
        for feed in self._stopped:
            feed.flush()

    def close(self) -> None:
        if not self.closed:
            for consumer_tag in list(self._queues_by_tag):
                self.basic_cancel(consumer_tag)
            self.basic_recover(requeue=True)
            self.flush()
        super().close()


def _warn_of_delayed_jobs(queue: str, agent: str | None) -> None:
    """Say that a purge has left a queue's delayed jobs. A failed lookup does not fail the purge."""
    try:
        if not without_waiting(lambda: next(jobs(queue, state="delayed", socket=agent), None)):
            return
        left = "has left"
    except FairleadError:
        left = "may have left"
    log.warning(
        "the purge of queue %s %s delayed jobs, such as tasks with an eta or a countdown: "
        "find them with 'fairlead delayed list %s', and remove them with 'fairlead delayed cancel %s HANDLE'",
        queue, left, queue, queue,
    )  # fmt: skip
