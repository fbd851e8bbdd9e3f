"""Messages between a worker and the processes that it has started."""

from __future__ import annotations

import os
import pickle
import select
import socket
import struct
import threading
import weakref
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

_LENGTH = struct.Struct(">Q")
_READ_SIZE = 1 << 16


class Channel:
    """One end of a private socket pair. Any thread may send; one thread iterates over what arrives."""

    def __init__(self, end: socket.socket) -> None:
        end.settimeout(None)
        self._end = end
        self._sending = threading.Lock()
        _channels.add(self)

    def send(self, *message: Any) -> None:
        """Send a message. If the other side is gone, the reader finds out."""
        data = pickle.dumps(message)
        with self._sending, suppress(OSError):
            self._end.sendall(_LENGTH.pack(len(data)) + data)

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        buffer = bytearray()
        with suppress(OSError):
            while piece := self._end.recv(_READ_SIZE):
                buffer += piece
                while len(buffer) >= _LENGTH.size and len(buffer) >= (end := _LENGTH.size + _LENGTH.unpack_from(buffer)[0]):
                    yield pickle.loads(buffer[_LENGTH.size : end])
                    del buffer[:end]

    def quiet(self) -> bool:
        """Report whether the other side has neither sent anything nor gone away."""
        poll = select.poll()
        poll.register(self._end, select.POLLIN)
        return not poll.poll(0)

    def shut(self) -> None:
        """End the iteration on both sides."""
        with suppress(OSError):
            self._end.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.shut()
        with self._sending:
            self._end.close()


_channels: weakref.WeakSet[Channel] = weakref.WeakSet()


def _forked() -> None:
    """Drop inherited channels: the other side learns of the parent's death by their end."""
    for channel in list(_channels):
        channel._end.close()
        channel._sending = threading.Lock()


os.register_at_fork(after_in_child=_forked)
