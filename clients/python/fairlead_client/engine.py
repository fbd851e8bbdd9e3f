"""What happens between one capsule and one handler.

Four kinds of threads, each with a connection of its own, so that none waits behind another:

* *pull* takes messages, never more than there are free handlers, unless it may prefetch. During a backlog there are several; see puller.py;
* *settle*, one for each queue, tells the agent what became of them, all that ended meanwhile in one call;
* *extend* prolongs the leases of what runs, at a third of the lease, and all at once when the agent is back;
* *session* holds the connection by whose end the agent notices that this process is gone, and hears what is revoked.

A fifth, *watch*, enforces time limits, and a sixth reports a stop or a blocked process. A message is *held* from its pull until the agent has answered its settlement.

With the option ``prefetch``, messages may wait for a handler, and a further thread gives back those that wait too long; see prefetch.py.
"""

from __future__ import annotations

import logging
import math
import queue
import socket
import threading
import time
from contextvars import Context
from typing import Any, Callable, Dict, List, Optional, Protocol, Set, Union

from .connection import Connection
from .errors import FairleadError, spelled
from .held import Delivery, Handlers, Held, Settings
from .messages import moment
from .pause import Pause
from .prefetch import Buffer
from .puller import Demand, Puller, Result
from .reporter import Reporter
from .settling import LINGER, LIST, Settlement, Settler
from .watchdog import LIMIT_SLACK, Watchdog

log = logging.getLogger("fairlead_client")

TICK = 0.25
"""Seconds between looks at time limits, and for which new progress waits for more."""

HANG_UP = 2.0
"""Seconds that a worker which stops waits for the answers to its last pulls."""

FLUSH = 10.0
"""Seconds that it waits, after its last handler has ended, until the agent has heard what became of all messages."""


class Host(Protocol):
    """The handlers' process, when the engine runs in another."""

    def frozen(self) -> bool: ...

    def kill(self, names: str) -> None: ...


class Engine:
    """Works on one capsule until ``stop`` is set."""

    def __init__(self, settings: Settings, crew: Handlers, stop: threading.Event, host: Optional[Host] = None) -> None:
        self._settings = settings
        self._capsule = settings.capsule
        self._concurrency = settings.concurrency
        self._lease = settings.lease
        self._path = settings.path
        self._stop = stop
        self._crew = crew
        self._host = host
        self._stalled = False  # the handlers cannot run: nothing is pulled or extended
        self._events = Connection(self._path)
        self._reporter = Reporter(self._path)
        self._look = threading.Event()  # extend: something is due earlier than it thinks
        self._hurry = threading.Event()  # a waiting job must go back earlier than the thread for that thinks
        self._error: Optional[FairleadError] = None

        self._changed = threading.Condition()  # guards what follows
        self._held: Dict[str, Held] = {}
        self._running = 0  # handlers
        self._reserved = settings.reserved
        self._session = ""
        self._earlier: Set[str] = set()  # the tokens of running handlers that an earlier session has started
        self._settlers: Dict[str, queue.SimpleQueue[Optional[Result]]] = {}
        self._next_look = float("inf")
        self._buffer = Buffer(settings.concurrency, settings.prefetch) if settings.prefetch else None
        self._next_give_back = math.inf
        self._over = False
        self._watchdog = Watchdog(settings.concurrency, settings.abandon_after, settings.cancel_grace)
        self._puller = Puller(settings, self, self._changed, stop)

    def run(self) -> None:
        """Work until stop is set and all that was taken is settled. Raise what the agent has against it."""
        session = self._spawn(self._keep_session)
        self._spawn(self._extend)
        self._spawn(self._watch)
        self._spawn(self._reporter.run)
        if self._buffer:
            self._spawn(self._watch_waiting, self._buffer)
        pull = self._spawn(self._pull)
        self._stop.wait()
        self._reporter.send(self._session, "stop")
        if self._buffer:
            with self._changed:
                self._start_waiting(self._buffer)
        # Half of each connection stays open: either its pull ends without messages, or they are on their way already.
        self._end(pull, self._puller, socket.SHUT_WR)
        with self._changed:
            abandoned = self._watchdog.abandoned
            self._changed.wait_for(lambda: self._over or self._running == len(abandoned) and self._watchdog.probed_at == math.inf)
            if not self._changed.wait_for(lambda: self._over or len(self._held) == len(abandoned), self._settings.flush):
                untold = len(self._held) - len(abandoned)
                log.warning("%s: the agent did not receive the results of %d messages: they come again as retries", self._capsule, untold)
        self.close()
        self._end(session, self._events, socket.SHUT_RDWR)
        if self._error is not None:
            raise self._error

    def close(self) -> None:
        """End at once. What is still held goes back to the queue."""
        with self._changed:
            self._over = True
            self._changed.notify_all()
            settlers = list(self._settlers.values())
        for settler in settlers:
            settler.put(None)
        self._look.set()
        self._hurry.set()
        self._reporter.close()
        self._events.shut(socket.SHUT_RDWR)

    def _end(self, thread: threading.Thread, connection: Union[Connection, Puller], how: int) -> None:
        """Wait for a thread that is told to end, and may be waiting for an answer, or be about to ask."""
        late = time.monotonic() + self._settings.hang_up
        while thread.is_alive():
            connection.shut(how if time.monotonic() < late else socket.SHUT_RDWR)
            with self._changed:
                self._changed.notify_all()
            thread.join(0.1)
        connection.close()

    def _spawn(self, what: Callable[..., None], *args: Any) -> threading.Thread:
        thread = threading.Thread(target=what, args=args, name=f"{self._capsule}{what.__name__}", daemon=True)
        thread.start()
        return thread

    # ---- pull ----

    def _pull(self) -> None:
        self._puller.run()

    def demand(self) -> Demand:
        free = self._concurrency - self._reserved - len(self._held)
        extra = least = 0
        if self._buffer:
            allowance = self._buffer.allowance(time.monotonic())
            free, extra, least = free + allowance, max(allowance, len(self._buffer.waiting)), self._buffer.least(allowance)
        return Demand("" if self._stalled else self._session, free, self._reserved + len(self._earlier), self._running, extra, least)

    def end_if_final(self, refused: FairleadError) -> bool:
        """End the work if no waiting mends this, and report whether it is so."""
        if refused.code != "forbidden" and refused.status not in (400, 404):
            return False
        self._error = refused
        self._stop.set()
        return True

    def take(self, jobs: List[Delivery], session: str, revoked: Dict[str, str], *, prefetched: bool) -> None:
        now = time.monotonic()
        left = moment(jobs[0][0]["deadline"]).timestamp() - time.time()  # they all have the same lease
        lease = self._lease or max(left, 1.0)
        with self._changed:
            for delivery, _ in jobs:
                self._held[delivery["token"]] = Held(delivery, lease, left, now, may_cut_off=self._settings.cuts_off)
                if delivery["queue"] not in self._settlers:
                    self._settlers[delivery["queue"]] = queue.SimpleQueue()
                    self._spawn(self._settle, self._settlers[delivery["queue"]])
            if now + left / 3 < self._next_look:
                self._look.set()
            if buffer := self._buffer:
                if prefetched or session == buffer.invited_in:  # only such a session takes a job back
                    return self._hold(buffer, jobs, session, revoked, now, prefetched=prefetched)
                for delivery, _ in jobs:
                    buffer.note_arrival(self._held[delivery["token"]], now)
                    buffer.note_start(self._held[delivery["token"]])
            self._running += len(jobs)
            if session != self._session:
                self._earlier.update(delivery["token"] for delivery, _ in jobs)
            self._crew.begin(jobs, time.time())  # under the lock, so that no revocation overtakes it
            for delivery, _ in jobs:
                if delivery["token"] in revoked:
                    self._revoke(delivery["token"], revoked[delivery["token"]])

    # ---- prefetch: the caller holds the lock, except in _watch_waiting ----

    def note_invitation(self, session: str, invitation: bytes) -> None:
        if self._buffer and session == self._session:
            self._buffer.note_response(session, invitation)
            self._start_waiting(self._buffer)  # the last handler may no longer be kept

    def _hold(self, buffer: Buffer, jobs: List[Delivery], session: str, revoked: Dict[str, str], now: float, *, prefetched: bool) -> None:
        """Let new jobs wait for a handler, and start those that need not."""
        self._give_back(buffer.remove_overdue(now))
        for delivery, data in jobs:
            held = self._held[delivery["token"]]
            held.running, held.unstarted_in = False, session
            buffer.note_arrival(held, now)
            if held.token in revoked or prefetched and session != self._session:
                self._give_back([held])
            else:
                buffer.add(held, data, now, prefetched=prefetched)
        self._start_waiting(buffer, arrived=True)
        if session != self._session:
            self._give_back(buffer.remove_all())
        if buffer.due_at < self._next_give_back:
            self._hurry.set()

    def _start_waiting(self, buffer: Buffer, *, arrived: bool = False) -> None:
        """Start jobs on the free handlers, and give back those that may wait no longer. One that has just ``arrived`` is never overdue."""
        if not buffer.waiting:
            return
        now, stopping = time.monotonic(), self._stop.is_set()
        if not arrived:
            self._give_back(buffer.remove_overdue(now))
        if started := buffer.start(self._concurrency - self._reserved - self._running, stopping=stopping):
            self._running += len(started)
            for job in started:
                if job.held.unstarted_in != self._session:
                    self._earlier.add(job.held.token)
                job.held.running, job.held.unstarted_in = True, ""
            received = time.time() - (now - min(job.arrived_at for job in started))
            # Without a helper, the caller may be a task that has just ended, whose context must not reach the next one's callbacks.
            Context().run(self._crew.begin, [(job.held.delivery, job.data) for job in started], received)
        if stopping:
            self._give_back(buffer.remove_all())

    def _give_back(self, jobs: List[Held]) -> None:
        """Return jobs that no handler has started to their places in the queue."""
        if jobs:
            self.settle(self._forget_stale([(held, {"token": held.token, "result": "unstarted"}) for held in jobs]))

    def _forget_stale(self, results: List[Result]) -> List[Result]:
        """Drop the jobs that were given back in a session that has ended, and return the other results.

        The end of a session returns its jobs, and the next agent may not know the result ``unstarted``.
        """
        current = []
        for held, settlement in results:
            if held.unstarted_in and held.unstarted_in != self._session:
                del self._held[held.token]
                self._changed.notify_all()
            else:
                current.append((held, settlement))
        return current

    def _watch_waiting(self, buffer: Buffer) -> None:
        while True:
            with self._changed:
                if self._over:
                    return
                self._hurry.clear()
                now = time.monotonic()
                self._give_back(buffer.remove_overdue(now))
                due_at = self._next_give_back = buffer.due_at
            self._hurry.wait(min(due_at - now, threading.TIMEOUT_MAX))

    # ---- what the handlers' side reports ----

    def ended(self, settlement: Settlement, more: bool = False) -> None:
        """With ``more``, another call follows at once, so that the waiting jobs for all those handlers start in one message."""
        with self._changed:
            held = self._held[settlement["token"]]
            held.running = False
            self._running -= 1
            self._earlier.discard(held.token)
            self._watchdog.abandoned.pop(held.token, None)
            if self._buffer:
                self._buffer.note_end(held, time.monotonic())
                if not more:
                    self._start_waiting(self._buffer)
            if self._stop.is_set():
                self._changed.notify_all()
            if held.cut_off:
                del self._held[held.token]
                return
            if self._puller.carry(held, settlement):
                return
        if held.void and settlement["result"] != "nack":
            cost = {"cost": settlement["cost"]} if "cost" in settlement else {}
            settlement = {"token": held.token, "result": "nack", "reason": f"revoked: {held.revoked}", **cost}
        self.settle([(held, settlement)])

    def progress(self, token: str, value: str) -> None:
        with self._changed:
            if held := self._held.get(token):
                held.progress = value
                held.extend_at = min(held.extend_at, math.ceil(time.monotonic() / TICK) * TICK)  # on a grid, so that jobs share a request
                if held.extend_at < self._next_look:
                    self._look.set()

    def reserve(self, slots: int) -> None:
        with self._changed:
            self._reserved = slots
            self._changed.notify_all()

    def allow_cut_off(self, token: str) -> None:
        with self._changed:
            if held := self._held.get(token):
                held.may_cut_off = True

    def alive(self) -> None:
        with self._changed:
            self._watchdog.probed_at = self._watchdog.pinged_at = math.inf
            self._changed.notify_all()

    # ---- settle ----

    def settle(self, results: List[Result]) -> None:
        for held, settlement in results:
            self._settlers[held.delivery["queue"]].put((held, settlement))

    def confirm(self, results: List[Result], statuses: List[str]) -> List[Result]:
        again = []
        with self._changed:
            for (held, settlement), status in zip(results, statuses):
                if held.unstarted_in and status != "unavailable":  # nothing has run, and an older agent may have refused that result
                    del self._held[held.token]
                    continue
                if status in ("unavailable", "invalid"):  # a settler deals with an entry that a pull has found invalid
                    again.append((held, settlement))
                    continue
                if status not in ("ok", "already_settled", "cancelled") and not held.revoked:
                    log.warning("%r may run again, because its %s was not accepted: %s", held, settlement["result"], status)
                del self._held[held.token]
        return again

    def _settle(self, ended: queue.SimpleQueue[Optional[Result]]) -> None:
        settler, pause = Settler(self._path), Pause()
        left: List[Result] = []
        while True:
            while not left or not ended.empty() and len(left) < LIST:
                one = ended.get()
                if one is None:
                    return settler.close()
                if not left and self._running:
                    time.sleep(LINGER)
                left.append(one)
            if self._buffer:
                with self._changed:
                    left = self._forget_stale(left)
                if not left:
                    continue
            left = self.confirm(left, settler.ask([settlement for _, settlement in left]))
            with self._changed:
                self._changed.notify_all()
            if left:
                pause.take()
            else:
                pause.over()

    # ---- extend ----

    def _extend(self) -> None:
        settler, pause = Settler(self._path), Pause()
        while not self._over:
            now = time.monotonic()
            with self._changed:
                # The next agent would adopt a job that was given back in an earlier session.
                running = [held for held in self._held.values() if not held.revoked and held.unstarted_in in ("", self._session)]
                self._next_look = min((held.extend_at for held in running), default=float("inf"))
                self._look.clear()
            if self._stalled or self._next_look > now:
                self._look.wait(TICK if self._stalled else min(self._next_look - now, threading.TIMEOUT_MAX))
                continue
            due = [held for held in running if held.extend_at <= now]
            statuses = settler.ask([self._extension(held, now) for held in due])
            for held, status in zip(due, statuses):
                if status == "unavailable":
                    held.extend_at = now
                elif status == "already_settled":
                    if held.running or held.unstarted_in:  # else the answer is about its own settlement
                        self._revoke(held.token, "expired")
                elif status != "ok":
                    self._revoke(held.token, status)
            if "unavailable" in statuses:
                pause.take()
            else:
                pause.over()
        settler.close()

    def _extension(self, held: Held, now: float) -> Settlement:
        with self._changed:
            held.extend_at = now + held.lease / 3  # before the request: progress that comes meanwhile moves it up again
        extension = {"token": held.token, "result": "extend"}
        # What is left of a lease says nothing of its length if this process has stood still: the agent knows it.
        if self._lease is not None:
            extension["lease"] = spelled(self._lease)
        if held.progress:
            extension["progress"] = held.progress
        return extension

    def _revoke(self, token: str, reason: str) -> None:
        now = time.monotonic()
        with self._changed:
            held = self._held.get(token)
            if held is None:
                self._puller.revoke_early(token, reason)
                return
            if self._buffer and held.unstarted_in:
                if job := self._buffer.waiting.get(token):
                    self._give_back([self._buffer.remove(job)])
                return
            # The answer to an extension says expired for a timeout too, and can overtake the session's event.
            if reason == "expired" and now > held.limit - LIMIT_SLACK:
                reason = "timeout"
            # A time limit also ends a handler that has ignored an earlier revocation.
            if held.revoked == "timeout" or held.revoked and reason != "timeout":
                return
            held.revoked, held.revoked_at = reason, now
            if reason == "timeout":
                held.void = True
                held.limit = now
        self._crew.report(held.delivery, reason)
        self._crew.revoke(token, reason)

    # ---- watch ----

    def _watch(self) -> None:
        while not self._over:
            time.sleep(TICK)
            frozen = self._host is not None and bool(self._running) and self._host.frozen()
            now = time.monotonic()
            with self._changed:
                running = [held for held in self._held.values() if held.running]
                was_stalled, self._stalled = self._stalled, frozen or self._watchdog.blocked(now)
                if was_stalled and not self._stalled:
                    self._changed.notify_all()
                if self._stop.is_set():
                    self._watchdog.stopping_since = now if frozen else min(self._watchdog.stopping_since, now)
                if self._watchdog.pings(running, now):
                    self._crew.probe()
                if running and not frozen and self._watchdog.stalls(now):
                    self._reporter.send(self._session, "blocked")
                for held in running:
                    if frozen:  # the grace begins when the handler can run again
                        held.limit = max(held.limit, now)
                    else:
                        self._check(held, now)
                if self._host is not None and self._stalled and not frozen and running and all(held.revoked for held in running):
                    self._host.kill(self._watchdog.names())

    def _check(self, held: Held, now: float) -> None:
        if self._watchdog.cuts_off(held, now):
            held.cut_off = True
            self._revoke(held.token, "expired")
        if reason := self._watchdog.overdue(held, now):
            held.void = True
            self._revoke(held.token, reason)
        if self._watchdog.abandons(held, now):
            if held.revoked == "timeout":
                log.error("the handler of %r ignores its time limit and is abandoned", held)
            else:
                log.error("the handler of %r ignores its revocation and is abandoned, because the worker is stopping", held)
            self._crew.locate(held.token)
            self._crew.probe()
            if error := self._watchdog.error():
                self._error = error
                self._stop.set()

    # ---- session ----

    def _keep_session(self) -> None:
        pause, away = Pause(), False
        while not self._over:
            problem = "the agent is gone"
            try:
                for event in self._events.lines("/v1/session", headers=self._settings.session_headers()):
                    if "session" in event:
                        if away:
                            log.warning("%s: the agent is back", self._capsule)
                        away = False
                        pause.over()
                        self._open(event["session"])
                    elif event["event"] == "revoked":
                        self._revoke(event["token"], event["reason"])
                    elif event["event"] == "draining":
                        self._watchdog.drained = True
            except FairleadError as raised:
                if self.end_if_final(raised):
                    return
                problem = str(raised)
            self._end_session()
            self._watchdog.away_since = min(self._watchdog.away_since, time.monotonic())
            if not away and not self._over:
                log.warning("%s: %s; trying again", self._capsule, problem)
                away = True
            pause.take()

    def _end_session(self) -> None:
        with self._changed:
            self._session = ""
            if self._buffer:
                self._give_back(self._buffer.remove_all())

    def _open(self, session: str) -> None:
        """Begin a session. An agent that has just come back learns at once what still runs here."""
        with self._changed:
            self._session = session
            self._earlier = {token for token, held in self._held.items() if held.running}
            self._watchdog.away_since, self._watchdog.drained = math.inf, False
            for held in self._held.values():
                held.extend_at = 0
            self._changed.notify_all()
        self._look.set()
        if self._stop.is_set():
            self._reporter.send(session, "stop")
