"""The helper process: a worker's engine, out of reach of the worker's GIL.

It extends leases however busy the handlers are, but only while the worker's process exists and is not stopped. It never runs user code.
"""

from __future__ import annotations

import logging
import os
import queue
import signal
import socket
import subprocess
import sys
import threading
from contextlib import suppress
from typing import Any

from .channel import Channel
from .engine import Engine
from .errors import FairleadError
from .held import Delivery, Settings


class Parent(logging.Handler):
    """The worker's process. Calls and log records are queued for it, because it may not read for a long time."""

    def __init__(self) -> None:
        super().__init__()
        self.pid = os.getppid()
        self.outbox: queue.SimpleQueue[tuple[Any, ...]] = queue.SimpleQueue()

    def begin(self, deliveries: list[Delivery], received: float) -> None:
        self.outbox.put(("begin", deliveries, received))

    def revoke(self, token: str, reason: str) -> None:
        self.outbox.put(("revoke", token, reason))

    def report(self, delivery: dict[str, Any], reason: str) -> None:
        self.outbox.put(("report", delivery, reason))

    def locate(self, token: str) -> None:
        self.outbox.put(("locate", token))

    def probe(self) -> None:
        self.outbox.put(("probe",))

    def emit(self, record: logging.LogRecord) -> None:
        self.outbox.put(("log", record.levelno, record.getMessage()))

    def frozen(self) -> bool:
        """Report whether a signal or a debugger has stopped the worker."""
        if os.getppid() != self.pid:  # it is dead, and something that it forked holds the channel open
            os._exit(0)
        with suppress(OSError), open(f"/proc/{self.pid}/stat", "rb") as stat:
            return stat.read().rpartition(b")")[2].split()[0] in (b"T", b"t")
        with suppress(OSError):
            return subprocess.run(["ps", "-o", "state=", "-p", str(self.pid)], capture_output=True, check=False).stdout.startswith(b"T")
        return False

    def kill(self, names: str) -> None:
        """End a worker in which no error can be raised any more."""
        print(f"fairlead: killing the worker, because abandoned handlers still block it: {names}", file=sys.stderr, flush=True)
        os.kill(self.pid, signal.SIGRTMAX if self.pid == 1 else signal.SIGKILL)  # see driver._allow_kill
        os._exit(1)


def main(descriptor: int) -> None:
    """Serve the worker at the other end of a socket until it closes it."""
    channel = Channel(socket.socket(fileno=descriptor))
    parent = Parent()
    logging.getLogger("fairlead_client").addHandler(parent)
    inbox = iter(channel)
    settings = next(inbox, None)
    if settings is None:
        return
    stop = threading.Event()
    engine = Engine(Settings(*settings), parent, stop, parent)

    def write() -> None:
        while True:
            channel.send(*parent.outbox.get())

    def announce_stop() -> None:
        stop.wait()
        parent.outbox.put(("stop",))

    def run() -> None:
        try:
            engine.run()
        except FairleadError as error:
            parent.outbox.put(("error", error.code, error.message, error.status))
        else:
            parent.outbox.put(("over",))

    channel.send("ready")
    for target in (write, announce_stop, run):
        threading.Thread(target=target, daemon=True).start()
    for name, *arguments in inbox:
        if name == "stop":
            stop.set()
        elif name == "ended":
            for settlement in arguments:
                engine.ended(settlement, settlement is not arguments[-1])
        else:
            getattr(engine, name)(*arguments)
    os._exit(0)
