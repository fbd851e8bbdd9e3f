"""Tests of handlers and of whole workers, without a server.

A handler is a function: call it with :func:`message`. To see a worker at work, or what your program publishes, start a
:class:`FakeAgent`::

    with FakeAgent() as agent:
        publish("orders", b"17", key="acme")
        agent.work(handle)  # until nothing is left
    assert [done.result for done in agent.settled] == ["ack"]
"""

from __future__ import annotations

import os
import socket
import tempfile
import threading
from base64 import b64encode
from collections import deque
from contextlib import suppress
from copy import copy
from datetime import datetime, timedelta, timezone
from itertools import count
from typing import Any, Dict, List, Mapping, NamedTuple, Optional, Sequence, Set, Tuple, TypeVar
from urllib.parse import unquote

from .adapter.queues import lenient_sockets
from .errors import Duration, FairleadError, seconds
from .failure import TRACEBACK
from .fake_events import Event
from .fake_jobs import History, Record, is_delayed, read_lock
from .fake_schedules import Schedules
from .fake_server import Exchange, Server, written
from .fake_steps import MAX_BYTES, MemoryStore
from .lookup import ENDED
from .messages import MAX_COST, AsyncMessage, Message
from .scheduling import Schedule
from .signalling import Signalled, recipient, signal
from .steps import Steps
from .values import MAX_KIND, Name, Payload, draft
from .worker import Worker, run

LEVELS = ("high", "medium", "low")
NAMED_QUEUES = "queues:"
_SOCKET_VARIABLES = ("FAIRLEAD_SOCKET", "FAIRLEAD_ADMIN_SOCKET")

_M = TypeVar("_M", bound=Message)


def message(data: Payload = b"", *, steps: Optional[Dict[str, Any]] = None, give_way: bool = False, **fields: Any) -> Message:
    """Return a message for a test of a handler, with any fields of :class:`Message`: ``message(b"17", key="acme")``.

    Its steps are stored in the dictionary ``steps``: pass the same one again to resume the job. Its sleeps and waits end at once.
    With ``give_way=True``, the job is told to give way.
    """
    return _with_steps(Message(draft(data)[0], _metadata(fields)), steps, give_way)


def async_message(data: Payload = b"", *, steps: Optional[Dict[str, Any]] = None, give_way: bool = False, **fields: Any) -> AsyncMessage:
    """The same for a handler that is ``async def``."""
    return _with_steps(AsyncMessage(draft(data)[0], _metadata(fields)), steps, give_way)


def _with_steps(made: _M, steps: Optional[Dict[str, Any]], give_way: bool) -> _M:
    if give_way and made.give_way_at is None:
        made.give_way_at = datetime.now(timezone.utc)
    made._open_steps = lambda own: Steps(own, MemoryStore({} if steps is None else steps, give_way=give_way), threading.Event())
    return made


def _metadata(fields: Dict[str, Any]) -> Dict[str, Any]:
    standard = {
        "key": "", "priority": 0, "queue": "test", "seq": 1, "attempt": 1, "id": "", "headers": {}, "content_type": "", "fence": 0,
        "token": "test", "enqueued_at": datetime.now(timezone.utc), "cost": 1, "max_attempts": 5, "snoozes": 0, "timeout_at": None,
        "kind": "", "lock": "", "lock_limit": None, "give_way_at": None,
    }  # fmt: skip
    unknown = fields.keys() - standard.keys()
    if unknown:
        raise TypeError(f"a message has no {', '.join(sorted(unknown))}")
    given: Dict[str, Any] = {**standard, **fields}
    times = {name: written(given[name]) for name in ("enqueued_at", "timeout_at", "give_way_at") if given[name]}
    return {**given, **times, "priority": _level(str(given["priority"]), LEVELS)}


def _level(text: str, levels: Sequence[str]) -> int:
    """Return the level of a name or a number. Numbers have no bound unless a test has named its levels."""
    names = [name.lower() for name in levels]
    if text.lower() in names:
        return names.index(text.lower())
    if not text.isdecimal():
        raise FairleadError("bad_request", f"priority {text!r} is none of {', '.join(levels)}: list your levels in FakeAgent(levels=…)", status=400)
    if levels is not LEVELS and int(text) >= len(levels):
        raise FairleadError("priority_out_of_range", f"priority {text}: use 0 to {len(levels) - 1}", status=400)
    return int(text)


class _Settled(NamedTuple):
    message: Message
    result: str  #: ack, nack, reject or snooze
    reason: str
    delay: str  #: that a nack asked for, for instance 5.000000s


class Settled(_Settled):
    """The end of one delivery. It unpacks as message, result, reason and delay."""

    traceback: str = ""  #: of a failure; an agent keeps it as part of the reason
    scope: str = ""  #: of a snooze
    pause: str = ""  #: sleep, signal, budget, give_way or stopping, if the snooze is a pause
    no_work: bool = False  #: the run slept or waited before any new step
    cost: Optional[int] = None  #: if the handler has corrected it
    output: Any = None


class Charge(NamedTuple):
    """What one run of a step has cost: its real cost once the step is stored, and otherwise the declared one."""

    seq: int
    key: str
    step: str
    cost: int


class FakeAgent:
    """An agent in memory, on a socket of its own, to which ``FAIRLEAD_SOCKET`` and ``FAIRLEAD_ADMIN_SOCKET`` point inside of the ``with`` block.

    Each queue is there, with these levels, and a capsule of its name; ``capsules`` names others, with their queues. Time does not
    pass: what is delayed, snoozed or backs off comes at once. Only ``timeout`` runs in real time. A message that fails ``max_attempts``
    times is dead. Duplicates are dropped, and every queue has a history and lets apps cancel. Locks are recorded, but not enforced.

    Every queue stores steps, up to ``max_step_bytes`` for each job. A sleep snoozes its job, and is over when the job comes back.
    A job that waits for a signal stays paused until :meth:`signal` or :meth:`time_out`. Costs of steps are recorded, but not limited.
    While ``give_way`` is true, jobs that start are told to give way.
    """

    def __init__(
        self,
        levels: Sequence[str] = LEVELS,
        capsules: Optional[Mapping[str, Sequence[str]]] = None,
        lease: float = 60,
        max_attempts: int = 5,
        timeout: Duration = 0,
        give_way: bool = False,
        max_step_bytes: int = MAX_BYTES,
    ) -> None:
        self.give_way = give_way
        self.plans: Dict[Tuple[str, Optional[str]], str] = {}  #: what set_plan has assigned, by key and queue; None is all queues
        self.settled: List[Settled] = []  #: in the order in which it came
        self.dead: List[Message] = []  #: rejected, or failed too often
        self.events: List[Event] = []  #: in the order in which they were emitted; none becomes a job
        self.levels, self.capsules, self.lease, self.max_attempts = levels, capsules or {}, lease, max_attempts
        self.timeout = seconds(timeout)
        self.changed = threading.Condition()  # guards all that follows, and is notified of each change
        self.waiting: List[Message] = []
        self.running: Dict[str, Message] = {}
        self.sessions: Set[Exchange] = set()
        self.subscribers: Dict[Exchange, str] = {}  # and their topics
        self.stored_schedules = Schedules()
        self._turns: Dict[str, int] = {}  # how often each capsule that rotates has moved on
        self._history = History(max_step_bytes)
        self._charges: Dict[Tuple[str, str], Charge] = {}  # by token and step
        self._numbers = count(1)
        self._folder = tempfile.TemporaryDirectory(prefix="fairlead-")
        self.address = f"unix://{self._folder.name}/agent.sock"
        if levels is LEVELS:
            lenient_sockets.add(self.address[len("unix://") :])

    def __enter__(self) -> FakeAgent:
        self._before = {name: os.environ.get(name) for name in _SOCKET_VARIABLES}
        os.environ.update(dict.fromkeys(_SOCKET_VARIABLES, self.address))
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        for name, value in self._before.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
        self.stop()
        self._folder.cleanup()

    @property
    def schedules(self) -> List[Schedule]:
        """The schedules that are set, with their ``data``, by queue, tenant and name. None of them publishes a job."""
        with self.changed:
            return self.stored_schedules.all()

    @property
    def charges(self) -> List[Charge]:
        """The runs of steps with a cost, in the order in which they began."""
        with self.changed:
            return list(self._charges.values())

    def signal(
        self, queue: str, name: str, value: object = True, *, id: Optional[Name] = None, key: Optional[Name] = None, seq: Optional[int] = None
    ) -> Signalled:
        """Call :func:`fairlead_client.signal` on this agent."""
        return signal(queue, name, value, id=id, key=key, seq=seq, socket=self.address)

    def time_out(self, queue: str, name: str, *, id: Optional[Name] = None, key: Optional[Name] = None, seq: Optional[int] = None) -> None:
        """Let a job's wait for this signal time out, unless the job has the signal. The wait need not have begun."""
        with self.changed:
            self._history.recipient(queue, recipient(seq, id, key)).end_wait(name, "null")
            self.changed.notify_all()

    def start(self) -> None:
        self._server = Server(self)
        threading.Thread(target=self._server.serve_forever, args=(0.01,), daemon=True).start()

    def stop(self) -> None:
        """Break off all connections, as an agent that is killed does. It knows its messages when it starts again."""
        self._server.shutdown()
        self._server.server_close()
        os.unlink(self.address[len("unix://") :])
        for connection in list(self._server.connections):
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def work(self, *workers: Worker) -> None:
        """Have the workers work until no job is left, except those that wait for a signal."""
        stop = threading.Event()
        queues = {queue for worker in workers for queue in self._queues(worker.capsule)}

        def watch() -> None:
            with self.changed:
                self.changed.wait_for(lambda: stop.is_set() or not self._left(queues))
            stop.set()

        threading.Thread(target=watch, daemon=True).start()
        quick = [copy(worker) for worker in workers]
        for worker in quick:
            worker.helper = False  # leases do not end here
        try:
            run(*quick, stop=stop)
        finally:
            with self.changed:
                self.changed.notify_all()

    def _left(self, queues: Set[str]) -> bool:
        return any(message.queue in queues for message in [*self._ready(), *self.running.values()])

    def _ready(self) -> List[Message]:
        return [message for message in self.waiting if not self._history.of(message).parked]

    def _queues(self, capsule: str) -> List[str]:
        if capsule.startswith(NAMED_QUEUES):
            return capsule[len(NAMED_QUEUES) :].split(",")
        return list(self.capsules.get(capsule, [capsule]))

    def revoke(self, message: Message, reason: str = "cancelled") -> None:
        """Take a running message away from its worker."""
        with self.changed:
            del self.running[message.token]
            self._history.of(message).state = "cancelled"
            self._tell(message, reason)

    def _tell(self, message: Message, reason: str) -> None:
        for session in self.sessions:
            session.event({"event": "revoked", "token": message.token, "reason": reason})
        self.changed.notify_all()

    def _time_out(self, message: Message) -> None:
        with self.changed:
            if message.token in self.running:
                self._tell(message, "timeout")

    # ---- what the socket does: override it to have it refuse, by raising FairleadError, or misbehave ----

    def publish(self, queue: str, data: bytes, headers: Mapping[str, str]) -> Dict[str, Any]:
        return self._admit(queue, data, headers)

    def check(self, queue: str, headers: Mapping[str, str]) -> Dict[str, Any]:
        return {"duplicate": self._admit(queue, None, headers)["duplicate"]}

    def _admit(self, queue: str, data: Optional[bytes], headers: Mapping[str, str]) -> Dict[str, Any]:
        """Answer a publish. Without ``data``, it stores nothing."""
        level = _level(headers.get("fairlead-priority") or str((len(self.levels) - 1) // 2), self.levels)
        key, id = unquote(headers.get("fairlead-key", "")), headers.get("fairlead-id", "").strip(" \t")
        cost = headers.get("fairlead-cost", "1")
        if not cost.isdecimal() or int(cost) > MAX_COST:
            raise FairleadError("bad_request", f"the cost {cost!r} is not valid: use a whole number from 0 to {MAX_COST}", status=400)
        try:
            timeout = seconds(headers.get("fairlead-timeout", self.timeout))
        except ValueError as problem:
            raise FairleadError("bad_request", f"the timeout is not valid: {problem}", status=400) from None
        kind, dedup = headers.get("fairlead-kind", ""), headers.get("fairlead-dedup", "window")
        if len(kind.encode()) > MAX_KIND:
            raise FairleadError("invalid_header", f"the job's kind {kind!r} is not valid: use at most {MAX_KIND} bytes", status=400)
        if dedup not in ("window", "unfinished", "none"):
            raise FairleadError("bad_request", f'the dedup option {dedup!r} is not valid: use "window", "unfinished" or "none"', status=400)
        if dedup == "unfinished" and not id:
            raise FairleadError("bad_request", 'a job with dedup set to "unfinished" needs an id: add an id', status=400)
        lock, lock_limit = read_lock(headers)
        prefix, delayed = "fairlead-header-", is_delayed(headers)
        covers_both = "fairlead-dedup" in headers or "fairlead-replace" in headers
        with self.changed:
            earlier = self._history.holder(queue, key, id, None if covers_both else delayed)
            blocks = earlier and (dedup == "window" or dedup == "unfinished" and earlier.state not in ENDED)
            if earlier and blocks and "fairlead-replace" not in headers:
                return {"queue": queue, "priority": level, "key": key, "seq": earlier.message.seq, "duplicate": True}
            if data is None:
                return {"duplicate": False}
            if earlier and earlier.state == "waiting" and earlier.pause in ("", "sleep", "signal") and "fairlead-replace" in headers:
                self._withdraw(earlier.message, "replaced")
            seq = next(self._numbers)
            made = message(
                data,
                queue=queue,
                seq=seq,
                key=key,
                priority=level,
                id=id,
                kind=kind,
                lock=lock,
                lock_limit=lock_limit,
                cost=int(cost),
                max_attempts=self.max_attempts,
                content_type=headers.get("content-type", ""),
                headers={name[len(prefix) :]: value for name, value in headers.items() if name.startswith(prefix)},
            )
            record = self._history.of(made)
            record.timeout, record.delayed = timeout, delayed
            self.waiting.append(made)
            self.changed.notify_all()
        return {"queue": queue, "priority": made.priority, "key": made.key, "seq": seq, "duplicate": False}

    def take(self, capsule: str, most: int) -> List[Message]:
        """Hand out what waits: the capsule's queues in their order, the highest level first. Called with the lock."""
        queues = self._queues(capsule)
        ready = [message for message in self._ready() if message.queue in queues]
        ready.sort(key=lambda message: (queues.index(message.queue), message.priority, message.seq))
        if capsule.startswith(NAMED_QUEUES):
            ready = self._in_turns(capsule, ready, most)
        for taken in ready[:most]:
            self.waiting.remove(taken)
            taken.token = f"{taken.seq}-{taken.attempt + taken.snoozes}"
            record = self._history.of(taken)
            record.started()
            if record.timeout:
                taken.timeout_at = datetime.now(timezone.utc) + timedelta(seconds=record.timeout)
                timer = threading.Timer(record.timeout, self._time_out, [taken])
                timer.daemon = True
                timer.start()
            self.running[taken.token] = taken
        return ready[:most]

    def _in_turns(self, capsule: str, ready: List[Message], most: int) -> List[Message]:
        lines = [deque(message for message in ready if message.queue == queue) for queue in self._queues(capsule)]
        taken: List[Message] = []
        while len(taken) < most and any(lines):
            turn = self._turns.get(capsule, 0)
            self._turns[capsule] = turn + 1
            if line := lines[turn % len(lines)]:
                taken.append(line.popleft())
        return taken

    def settle(self, settlement: Mapping[str, Any]) -> str:
        """Carry out one settlement and return its status."""
        token, result = settlement["token"], settlement["result"]
        with self.changed:
            if token not in self.running:
                return "expired"
            self.changed.notify_all()
            record = self._history.of(self.running[token])
            if result == "extend":
                record.progress = settlement.get("progress", record.progress)
                return "ok"
            done = self.running.pop(token)
            if done.timeout_at and done.timeout_at <= datetime.now(timezone.utc):
                settlement = {"result": "nack", "reason": "timeout"}
            reason, title, frames = settlement.get("reason", "").partition(TRACEBACK)
            entry = Settled(done, settlement["result"], reason, settlement.get("delay", ""))
            entry.traceback = (title + frames).strip()
            entry.scope = settlement.get("scope", "")
            entry.pause = settlement.get("pause", "")
            entry.no_work = settlement.get("no_work", False)
            entry.cost = settlement.get("cost")
            entry.output = settlement.get("output")
            self.settled.append(entry)
            record.settled(settlement, self._next_state(done, entry.result))
        return "ok"

    def jobs(self, queue: str, query: Mapping[str, str]) -> List[Dict[str, Any]]:
        """Return the jobs that match, once they have ended or the query's wait is over."""
        with self.changed:
            found = self._history.find(queue, query)
            self.changed.wait_for(lambda: all(record.state in ENDED for record in found), seconds(query.get("wait", 0)))
            return [self._history.view(record, payload="payload" in query, single="seq" in query or "id" in query) for record in found]

    def steps(self, token: str) -> List[Dict[str, Any]]:
        """Return the stored steps of a running job, and the outcomes of its waits."""
        with self.changed:
            return self._record_of(token).steps.view(values=True)

    def put_step(self, token: str, name: str, value: str, cost: Optional[int] = None) -> Any:
        """Store JSON text as a step of a running job, and return the value that counts."""
        with self.changed:
            stored = self._record_of(token).steps.put(name, value, cost)
            if cost is not None:
                self._record_charge(token, name, cost)
            return stored

    def charge_step(self, token: str, name: str, cost: int) -> bool:
        """Record a step's declared cost, and report whether the step may run."""
        with self.changed:
            self._record_charge(token, name, cost)
        return True

    def _record_charge(self, token: str, name: str, cost: int) -> None:
        job = self._record_of(token).message
        self._charges[token, name] = Charge(job.seq, job.key, name, cost)

    def wait_for_signal(self, token: str, name: str, timeout: float) -> Dict[str, Any]:
        with self.changed:
            return self._record_of(token).wait(name, timeout)

    def put_signal(self, queue: str, name: str, value: str, query: Mapping[str, str]) -> Dict[str, Any]:
        """Store JSON text as a signal of the job that the query names."""
        if value == "null":
            raise FairleadError("bad_request", "a signal cannot be null, because that stands for a timeout: send another value", status=400)
        with self.changed:
            self.changed.notify_all()
            return self._history.recipient(queue, query).end_wait(name, value)

    def should_give_way(self, token: str) -> bool:
        return self.give_way

    def skipped_seconds(self, job: Message) -> float:
        """Return how long the job's snoozes would have taken. The client's sleeps count that time as passed."""
        with self.changed:
            return self._history.of(job).steps.skipped_seconds

    def _record_of(self, token: str) -> Record:
        if token not in self.running:
            raise FairleadError("expired", "this delivery is over", status=409)
        return self._history.of(self.running[token])

    def set_plan(self, key: str, plan: Optional[str], queue: Optional[str]) -> List[str]:
        """Record an assignment, which limits nothing here. All queues are those that have had a job."""
        with self.changed:
            for tenant, where in list(self.plans):
                if tenant == key and queue in (None, where):
                    del self.plans[tenant, where]
            if plan is not None:
                self.plans[key, queue] = plan
            return [queue] if queue else sorted(self._history.queues())

    def cancel(self, queue: str, reference: Mapping[str, Any]) -> Dict[str, int]:
        counts = {"waiting": 0, "running": 0}
        with self.changed:
            for record in self._history.find(queue, reference if "seq" in reference else {"key": "", **reference}):
                if record.state in counts:
                    counts[record.state] += 1
                    self._withdraw(record.message, "cancelled")
        return counts

    def purge(self, queue: str) -> Dict[str, int]:
        with self.changed:
            found = [record for record in self._history.find(queue, {}) if record.state == "waiting"]
            for record in found:
                self._withdraw(record.message, "purged")
        return {"removed": len(found)}

    def describe(self, queue: str) -> Dict[str, Any]:
        """Return as much of a queue's status as the frameworks' adapters read."""
        with self.changed:
            waiting = sum(message.queue == queue for message in self.waiting)
        definition = {"default_priority": (len(self.levels) - 1) // 2, "fair_share": {"enabled": True}, "history": {"max_age": "24h"}}
        return {"name": queue, "priority_levels": len(self.levels), "waiting": waiting, "definition": definition}

    def broadcast(self, topic: str, data: bytes, content_type: str) -> None:
        with self.changed:
            for subscriber in [subscriber for subscriber, wanted in self.subscribers.items() if wanted == topic]:
                with suppress(OSError):  # it has just left
                    subscriber.event({"data_base64": b64encode(data).decode(), "content_type": content_type})

    def _withdraw(self, job: Message, state: str) -> None:
        self.waiting[:] = [message for message in self.waiting if message.seq != job.seq]
        for running in [message for message in self.running.values() if message.seq == job.seq]:
            self.revoke(running)
        self._history.of(job).state = state
        self.changed.notify_all()

    def _next_state(self, done: Message, result: str) -> str:
        if result == "ack":
            return "done"
        if result == "reject" or result == "nack" and done.attempt == self.max_attempts:
            self.dead.append(done)
            return "dead"
        again = copy(done)
        if result == "snooze":
            again.snoozes += 1
        else:
            again.attempt += 1
        self.waiting.append(again)
        return "waiting"
