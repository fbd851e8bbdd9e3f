"""Many waits for jobs on few connections.

The first few callers have a connection each, which needs no thread. The others share one for each queue.
"""

from __future__ import annotations

import json
import queue
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from itertools import count
from typing import Any
from weakref import WeakKeyDictionary

from .connection import Connection, Pool, queue_path
from .errors import FairleadError

MAX_OWN = 16


class Waits:
    """The waits of this process at one agent."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._own = threading.Semaphore(MAX_OWN)
        self._refs = count(1)
        self._lock = threading.Lock()  # guards the streams and their callers
        self._streams: dict[str, _Stream] = {}

    @contextmanager
    def ask(self, queue_name: str, query: dict[str, Any]) -> Iterator[Future[Any] | None]:
        """Yield the future answer to a lookup, as the agent writes a job.

        None, in place of the future or as its result, tells the caller to ask on a connection of its own.
        """
        if self._own.acquire(blocking=False):
            try:
                yield None
            finally:
                self._own.release()
            return
        answer: Future[Any] = Future()
        answer.set_running_or_notify_cancel()  # so nobody can cancel it under the reader
        with self._lock:
            ref = next(self._refs)
            stream = self._streams.get(queue_name)
            if stream is None or stream.over:
                stream = self._streams[queue_name] = _Stream(self._path, queue_name, self._lock)
            stream.callers[ref] = answer
            stream.send({"ref": ref, **query})
        try:
            yield answer
        finally:
            with self._lock:
                stream.leave(ref)


class _Stream:
    """One call of jobs/wait. It ends when its last caller leaves."""

    def __init__(self, path: str, queue_name: str, lock: threading.Lock) -> None:
        self.over = False
        self.callers: dict[int, Future[Any]] = {}
        self._lock = lock
        self._unsent: queue.Queue[bytes] = queue.Queue()
        threading.Thread(target=self._read, args=(Connection(path), queue_name), name="fairlead-waits", daemon=True).start()

    def send(self, line: dict[str, Any]) -> None:
        self._unsent.put(json.dumps(line).encode() + b"\n")

    def leave(self, ref: int) -> None:
        if self.callers.pop(ref, None) is not None:
            self.send({"ref": ref, "cancel": True})
        if not self.callers and not self.over:
            self.over = True
            self._unsent.put(b"")

    def _read(self, connection: Connection, queue_name: str) -> None:
        problem = FairleadError("outcome_unknown", "the agent's answer ended early")
        try:
            for line in connection.converse(f"{queue_path(queue_name)}/jobs/wait", self._unsent):
                self._answer(line)
        except FairleadError as raised:
            problem = raised
        finally:
            connection.close()
            with self._lock:
                self.over = True
                callers, self.callers = self.callers, {}
            for caller in callers.values():
                if problem.status == 404:  # FakeAgent has no such call
                    caller.set_result(None)
                else:
                    caller.set_exception(FairleadError(problem.code, problem.message, status=problem.status))

    def _answer(self, line: dict[str, Any]) -> None:
        with self._lock:
            caller = self.callers.pop(line["ref"], None)
        if caller is None:
            return
        if error := line.get("error"):
            caller.set_exception(FairleadError(error["code"], error["message"], status=line["status"], reason=error.get("reason", "")))
        else:
            caller.set_result(line["job"])


_waits: WeakKeyDictionary[Pool, Waits] = WeakKeyDictionary()


def waits_of(pool: Pool) -> Waits:
    """Return the waits that go with a pool, and so with its process and kind of threads."""
    return _waits.get(pool) or _waits.setdefault(pool, Waits(pool.path))
