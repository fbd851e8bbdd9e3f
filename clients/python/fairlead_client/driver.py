"""Connects a worker's handlers to its engine, which runs in a helper process where that is possible."""

from __future__ import annotations

import logging
import os
import queue
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, suppress
from typing import Any

from .channel import Channel
from .crew import Crew, Tasks
from .engine import Engine
from .errors import FairleadError
from .failure_log import summary
from .held import Settings
from .settling import Settlement

log = logging.getLogger("fairlead_client")

# With the pid, which differs after a fork, it names this process. The pid alone may be another container's too.
_RUN = os.urandom(8).hex()

# The helper imports this very copy of the package, without the package's __init__, the site packages or the working directory.
_BOOTSTRAP = (
    "import sys; sys.path[:] = filter(None, sys.path); "
    "package = sys.modules['fairlead_client'] = type(sys)('fairlead_client'); package.__path__ = [sys.argv[1]]; "
    "from fairlead_client.helper import main; main(int(sys.argv[2]))"
)


class Driver:
    """One worker at work."""

    def __init__(self, settings: Settings, crew: Crew, stop: threading.Event, *, helper: bool) -> None:
        self._settings = settings._replace(process=f"{_RUN}-{os.getpid()}", pid=os.getpid())
        self._crew = crew
        self._stop = stop
        self._helper = helper
        self._engine: Engine | None = None
        self._channel: Channel | None = None
        crew.enable_steps(settings.path, stop)

    def run(self) -> None:
        """Work until stop is set and everything is settled."""
        try:
            if self._stop.is_set() or (self._helper and self._run_helper()):
                return
            self._engine = Engine(self._settings, self._crew, self._stop)
            self._crew.start(self._engine)
            self._engine.run()
        finally:
            self._stop.set()
            summary.flush()

    def close(self) -> None:
        """End at once. Jobs that are still held go back to the queue."""
        if self._engine is not None:
            self._engine.close()
        if self._channel is not None:
            self._channel.shut()
        self._crew.end()

    def _run_helper(self) -> bool:
        """Work through a helper process. Return False if none starts."""
        ours, theirs = socket.socketpair()
        channel = self._channel = Channel(ours)
        process = None
        try:
            _allow_kill()
            with theirs:
                process = _spawn(theirs.fileno())
            channel.send(*self._settings)
            inbox = iter(channel)
            if next(inbox, None) is None:
                raise OSError("it ended at once")
        except OSError as problem:
            log.warning("no helper process (%s): a handler that holds the GIL for a whole lease loses its job", problem)
            return False
        else:
            with closing(_RemoteEngine(channel, self._stop, direct=isinstance(self._crew, Tasks))) as engine:
                self._crew.start(engine)
                self._serve(inbox)
            return True
        finally:
            channel.close()
            if process is not None:
                process.kill()
                process.wait()

    def _serve(self, inbox: Iterator[tuple[Any, ...]]) -> None:
        for name, *arguments in inbox:
            if name == "over":
                return
            if name == "error":
                raise FairleadError(arguments[0], arguments[1], status=arguments[2])
            if name == "stop":
                self._stop.set()
            elif name == "log":
                log.log(arguments[0], "%s", arguments[1])
            else:
                getattr(self._crew, name)(*arguments)
            arguments.clear()  # an idle worker keeps no payloads
        self._crew.revoke_all("expired")
        raise FairleadError("helper_lost", "the worker's helper process has ended, and its jobs went back to the queue: restart the worker")


class _RemoteEngine:
    """The engine in the helper process.

    Tasks send their settlements directly, because the next task may block the loop. Those of threads go through one writer: a send
    from each would pass the GIL around for every job.
    """

    def __init__(self, channel: Channel, stop: threading.Event, *, direct: bool) -> None:
        self._channel = channel
        self._direct = direct
        self._outbox: queue.SimpleQueue[Settlement | None] = queue.SimpleQueue()
        self._stop = stop
        threading.Thread(target=self._pass_stop, daemon=True).start()
        threading.Thread(target=self._write, daemon=True).start()

    def close(self) -> None:
        self._outbox.put(None)

    def _write(self) -> None:
        while True:
            batch = [self._outbox.get()]
            batch += [self._outbox.get() for _ in range(self._outbox.qsize())]
            if None in batch:
                return
            self._send(*filter(None, batch))

    def _pass_stop(self) -> None:
        self._stop.wait()
        self._channel.send("stop")

    def ended(self, settlement: Settlement) -> None:
        if self._direct:
            self._send(settlement)
        else:
            self._outbox.put(settlement)

    def _send(self, *settlements: Settlement) -> None:
        if self._stop.is_set():  # the free slot must not overtake the stop
            self._channel.send("stop")
        self._channel.send("ended", *settlements)

    def progress(self, token: str, value: str) -> None:
        self._channel.send("progress", token, value)

    def reserve(self, slots: int) -> None:
        self._channel.send("reserve", slots)

    def allow_cut_off(self, token: str) -> None:
        self._channel.send("allow_cut_off", token)

    def alive(self) -> None:
        self._channel.send("alive")


def _allow_kill() -> None:
    """Let the helper end a container's first process, which only gets signals that it handles. A handler in C needs no GIL."""
    if os.getpid() == 1:
        with suppress(ImportError, OSError):
            import ctypes

            libc = ctypes.CDLL(None)
            libc.signal(signal.SIGRTMAX, libc._exit)


def _spawn(descriptor: int) -> subprocess.Popen[bytes]:
    if getattr(sys, "frozen", False) or not os.path.basename(sys.executable or "").lower().startswith(("python", "pypy")):
        raise OSError(f"{sys.executable!r} is not a Python interpreter")
    # The helper inherits this mask. A supervisor may signal every process, and the helper has to outlast the drain.
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGINT, signal.SIGHUP})
    try:
        return subprocess.Popen(
            [sys.executable, "-S", "-c", _BOOTSTRAP, os.path.dirname(os.path.abspath(__file__)), str(descriptor)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            pass_fds=[descriptor],
            start_new_session=True,
        )
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
