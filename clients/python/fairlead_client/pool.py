"""A pool of forked processes, for CPU-bound handlers.

Each running job has a process to itself, and a thread that waits for it. So a crash costs one attempt of one job, and a time limit can kill exactly that job.
"""

from __future__ import annotations

import fcntl
import io
import logging
import os
import queue
import signal
import socket
import sys
import threading
import warnings
from contextlib import suppress
from functools import partial
from typing import Any, Callable

from . import failure_log, sentry, steps
from .channel import Channel
from .crew import Threads, call
from .held import Listener
from .messages import Message
from .outcome import settlement
from .settling import Settlement

_forking = threading.Lock()  # no sibling may inherit a child's end of its channel


class Processes(Threads):
    """Run a plain function, each message in a process. ``kill_after`` has the seconds from a revocation to a kill, by reason."""

    def __init__(self, handler: Callable[[Any], Any], size: int, kill_after: dict[str, float]) -> None:
        super().__init__(handler, size)
        self._kill_after = kill_after
        self._stopping = threading.Event()
        self._lock = threading.Lock()  # guards what follows
        self._idle: list[_Child] = []
        self._busy: dict[str, _Child] = {}

    def enable_steps(self, socket: str, stopping: threading.Event) -> None:
        self._socket, self._stopping = socket, stopping

    def start(self, listener: Listener) -> None:
        super().start(listener)
        threading.Thread(target=self._pass_stop, daemon=True).start()

    def _pass_stop(self) -> None:
        self._stopping.wait()
        with self._lock:
            busy = list(self._busy.values())
        for child in busy:
            child.channel.send("stop")

    def end(self) -> None:
        with self._lock:
            for child in self._busy.values():
                child.kill()
            while self._idle:
                self._idle.pop().reap()
        super().end()

    def _interrupt(self, message: Message) -> None:
        with self._lock:
            child = self._busy.get(message.token)
        if child is None:
            return
        child.channel.send("revoke", message.token, message.revoked_reason)
        if message.revoked_reason in self._kill_after:
            timer = threading.Timer(self._kill_after[message.revoked_reason], self._kill, [message.token])
            timer.daemon = True
            timer.start()

    def _kill(self, token: str) -> None:
        with self._lock:
            if token in self._busy:
                self._busy[token].kill()

    def _child(self) -> _Child:
        with self._lock:
            while self._idle:
                child = self._idle.pop()
                if child.usable():
                    return child
                child.reap()
        return _Child(self._handler, self._socket, self._scopes)

    def _run(self, message: Message) -> Settlement:
        try:
            child = self._child()
        except OSError as problem:
            return settlement(message, problem)
        child.channel.send("run", message.data, message._delivery)
        with self._lock:
            self._busy[message.token] = child
        if self._stopping.is_set():  # _pass_stop may have missed this child
            child.channel.send("stop")
        if message.revoked_reason:
            self._interrupt(message)
        result = child.result(self._listener.progress)
        with self._lock:
            del self._busy[message.token]
            if result is not None:
                self._idle.append(child)
        if result is None:
            return settlement(message, ChildProcessError(f"the handler's process {child.reap()}"))
        if failure_log.is_repetitive(message, result.get("cause", "")) and not message.revoked_reason:
            failure_log.report(message, result["reason"], cause=result["cause"])
        return result


class _Child:
    """One process of the pool, in a session of its own."""

    def __init__(self, handler: Callable[[Any], Any], agent: str, scopes: sentry.Scopes) -> None:
        self._killed = False
        with _forking, warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # about forking beside threads: see _reset_streams
            ours, theirs = socket.socketpair()
            held, lifeline = socket.socketpair()
            self.channel, self._lifeline = Channel(ours), Channel(held)
            _flush()
            self._pid = os.fork()
            if self._pid:
                theirs.close()
                lifeline.close()
        if self._pid == 0:
            try:
                _reset_streams()
                _detach(lifeline)
                _serve(handler, Channel(theirs), agent, scopes)
            finally:
                os._exit(1)

    def usable(self) -> bool:
        return not self._killed and self.channel.quiet()

    def result(self, progress: Callable[[str, str], None]) -> Settlement | None:
        """Wait for the running job's settlement. None means that the process has died."""
        for name, *arguments in self.channel:
            if name == "ended":
                return dict(arguments[0])
            progress(*arguments)
        return None

    def kill(self) -> None:
        self._killed = True
        for target in (self._pid, -self._pid):
            with suppress(OSError):
                os.kill(target, signal.SIGKILL)

    def reap(self) -> str:
        """End the process, and return how it ended."""
        self.kill()
        self.channel.close()
        self._lifeline.close()
        try:
            code = os.waitstatus_to_exitcode(os.waitpid(self._pid, 0)[1])
        except ChildProcessError:  # the program reaps its children itself
            return "has ended"
        with suppress(ChildProcessError):  # as a container's first process, the worker inherits what the job had started
            while True:
                os.waitpid(-self._pid, 0)
        return f"exited with code {code}" if code >= 0 else f"died of signal {-code} ({signal.strsignal(-code)})"


def _reset_streams() -> None:
    """Renew the locks of the standard streams and of log files: a thread that was writing at the fork would hold them for ever."""
    handlers = [reference() for reference in getattr(logging, "_handlerList", [])]
    for stream in (sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__, *(getattr(handler, "stream", None) for handler in handlers)):
        buffer = getattr(stream, "buffer", None)
        if isinstance(buffer, io.BufferedWriter):
            with suppress(OSError, ValueError):
                io.BufferedWriter.__init__(buffer, buffer.raw)  # in place, for all who refer to it; the worker's unwritten bytes go too


def _detach(lifeline: socket.socket) -> None:
    """Leave the terminal and stop signals to the worker, which drains, and die with the worker."""
    os.setsid()
    if os.isatty(0):  # a program that reads it, such as ffmpeg, would wait for keys
        with open(os.devnull, "rb") as nothing:
            os.dup2(nothing.fileno(), 0)
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: None)  # unlike SIG_IGN, programs that the handler starts do not inherit this
    if sys.platform == "linux":
        # When the worker's end closes, the kernel kills the whole group, even if the handler holds the GIL.
        fcntl.fcntl(lifeline, fcntl.F_SETOWN, -os.getpid())
        fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)


def _serve(handler: Callable[[Any], Any], channel: Channel, agent: str, scopes: sentry.Scopes) -> None:
    """Run jobs in the child's main thread, while another thread listens for revocations and for the stop. ``agent`` is the socket's path."""
    failure_log.summary.muted = True  # the worker counts the repeats of all its processes
    stopping = threading.Event()
    given: queue.SimpleQueue[Message] = queue.SimpleQueue()

    def listen() -> None:
        message = None
        for name, *arguments in channel:
            if name == "run":
                message = Message(*arguments)
                message._on_progress = partial(channel.send, "progress")
                message._open_steps = partial(steps.at_agent, agent, stopping)
                message._running.start(agent, stopping.is_set)
                given.put(message)
            elif name == "stop":
                stopping.set()
            elif message is not None and message.token == arguments[0]:
                message.revoked_reason = arguments[1]
                message._running.over = True
                message.revoked.set()
        os.killpg(os.getpid(), signal.SIGKILL)

    threading.Thread(target=listen, daemon=True).start()
    while True:
        result = call(handler, given.get(), scopes)
        _flush()
        channel.send("ended", result)


def _flush() -> None:
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, OSError, ValueError):
            stream.flush()
