"""HTTP/1.1 over the agent's Unix socket, as much of it as the agent speaks.

A call costs a quarter of what it costs with ``http.client``, and a worker makes many.
"""

from __future__ import annotations

import atexit
import json
import os
import queue
import re
import select
import socket
import threading
import weakref
from contextlib import contextmanager
from functools import lru_cache
from typing import Any, Dict, Iterable, Iterator, List, Mapping, Optional, Tuple, Union
from urllib.parse import quote

from .answers import parse
from .discovery import DEFAULT_SOCKET as DEFAULT_SOCKET
from .discovery import discover
from .errors import FairleadError
from .outages import patiently, running

CONTROL = re.compile("[\0-\x1f\x7f]")

_BROKEN = (OSError, ValueError, IndexError)  # what an answer raises that breaks off or is not HTTP

PATIENCE = 60.0
"""Seconds until an agent that says nothing counts as gone. It pings every 15 s, and answers each call within 30 s."""

MAX_CALLS = 64
"""Short calls of a process that are under way at once. More wait for their turn: an agent takes 1,024 connections from all its apps."""


def socket_path(address: Optional[str] = None) -> str:
    """Return the path in an address, ``unix:///path`` or just a path; by default that of ``FAIRLEAD_SOCKET``."""
    return configured(address) or discover()


@lru_cache(maxsize=1024)
def queue_path(queue: str) -> str:
    return f"/v1/queues/{quote(queue, safe='')}"


def configured(address: Optional[str]) -> str:
    """Return the path that the caller or ``FAIRLEAD_SOCKET`` names, or "" to have a connection look for the agent each time it opens."""
    return _path_in(os.fspath(address or os.environ.get("FAIRLEAD_SOCKET") or ""))


@lru_cache(maxsize=64)
def _path_in(address: str) -> str:
    path = address[len("unix://") :] if address.startswith("unix://") else address
    if "://" in path or path is not address and not path.startswith("/"):
        raise ValueError(f"{address!r} is not the address of a Unix socket: write unix:///path, with three slashes")
    return path


class Connection:
    """A keep-alive connection, for one call at a time. It opens itself, also again when it was closed or broke.

    Its methods raise FairleadError: what the agent has against a call, ``no_agent`` when there is none, and
    ``outcome_unknown`` when the whole answer did not come.
    """

    def __init__(self, path: str) -> None:
        self._path = path
        self._sock: Optional[socket.socket] = None
        self._unread = bytearray()
        self._readable: select.poll
        self.fields: Mapping[bytes, bytes] = {}  #: the headers of the last answer, with names in lower case
        _connections.add(self)

    def __del__(self) -> None:
        self.close()

    def close(self) -> None:
        if self._sock is not None:
            self._sock.close()
            self._sock = None

    def shut(self, how: int) -> None:
        """End the connection under another thread, which waits for an answer on it."""
        try:
            if self._sock is not None:
                self._sock.shutdown(how)
        except (OSError, AttributeError):  # it is closed already, or is being closed
            pass

    def call(self, method: str, path: str, body: bytes = b"", headers: Mapping[str, str] = {}) -> bytes:
        """Send a request, and return the body of the answer."""
        head = _request_head(method, path, headers, len(body))
        reusable, sent, status = False, True, 0
        try:
            sock = self._connected()
            sent = _send(sock, self._offer(sock, head, body) if "Expect" in headers else head + body)
            status, self.fields, size, last = _parse_head(self._until(b"\r\n\r\n"))
            answer = b"".join(self._chunks()) if size is None else self._read(size)
            reusable = not last
        except _BROKEN as problem:
            # A Unix socket is reset only if its other end is closed with bytes unread.
            raise _unanswered(problem, unread=not status and (not sent or isinstance(problem, ConnectionResetError))) from problem
        finally:
            if not reusable:  # also after a greenlet's timeout: the answer may still come
                self.close()
        if status >= 400:
            raise refusal(status, answer)
        return answer

    def lines(self, path: str, body: bytes = b"", headers: Mapping[str, str] = {}) -> Iterator[Any]:
        """Get an answer that goes on, or post a body, and yield each line of JSON when it comes."""
        for line in _lines(self._stream("POST" if body else "GET", path, body, headers, duplex=bool(body))):
            yield json.loads(line)

    def converse(self, path: str, unsent: queue.Queue[bytes]) -> Iterator[Any]:
        """Post what is put into a queue, up to an empty piece, and meanwhile yield each line of JSON that comes back."""
        for line in _lines(self._stream("POST", path, b"", {}, duplex=True, unsent=unsent)):
            yield parse(line)

    def _stream(
        self, method: str, path: str, body: bytes, headers: Mapping[str, str], *, duplex: bool = False, unsent: Optional[queue.Queue[bytes]] = None
    ) -> Iterator[bytes]:
        head = _request_head(method, path, headers, len(body) if unsent is None else None)
        whole = False
        sender = None
        try:
            sock = self._connected()
            request = self._offer(sock, head, body) if "Expect" in headers else head + body
            if duplex:  # the agent answers while it reads, and stops reading when nobody takes the answer
                sender = threading.Thread(target=_send, args=(sock, request, unsent), daemon=True)
                sender.start()
            else:
                _send(sock, request)
            status, self.fields, size, last = _parse_head(self._until(b"\r\n\r\n"))
            pieces = self._chunks() if size is None else iter([self._read(size)])
            if status >= 400:
                refused = refusal(status, b"".join(pieces))
                whole = not last
                raise refused
            yield from pieces
            whole = not last
        except _BROKEN as problem:
            raise _unanswered(problem) from problem
        finally:
            if sender is not None:
                if not whole:
                    self.shut(socket.SHUT_RDWR)
                if unsent is not None:
                    unsent.put(b"")
                sender.join()
            if not whole:
                self.close()

    def _offer(self, sock: socket.socket, head: bytes, body: bytes) -> bytes:
        """Send a head that has ``Expect``. Return the body if the agent asks for it, and nothing if it answers at once."""
        try:
            _send(sock, head)
            while b"\r\n\r\n" not in self._unread:
                self._receive()
        except OSError as problem:
            raise _unanswered(problem, unread=True) from problem
        if not self._unread.startswith(b"HTTP/1.1 100 "):
            return b""
        self._until(b"\r\n\r\n")
        return body

    def _connected(self) -> socket.socket:
        if self._sock is not None:
            if not self._readable.poll(0):
                return self._sock
            self.close()  # as the agent has done; a request on it would be lost
        sock = None
        path = self._path or discover()
        try:
            sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            sock.settimeout(PATIENCE)
            sock.connect(path)
        except OSError as problem:
            if sock is not None:
                sock.close()
            if isinstance(problem, PermissionError):
                raise FairleadError(
                    "forbidden", f"this user may not open {path}: check listen.mode in the agent's configuration"
                ) from None
            raise FairleadError(
                "no_agent", f"no agent answers on {path}: {problem}. Start one (fairlead run --dev), or set FAIRLEAD_SOCKET to its socket"
            ) from None
        self._readable = select.poll()
        self._readable.register(sock, select.POLLIN)
        self._sock, self._unread = sock, bytearray()
        return sock

    def _receive(self) -> None:
        sock = self._sock
        if sock is None or not (piece := sock.recv(65536)):
            raise ConnectionError("the connection ended")
        self._unread += piece

    def _until(self, end: bytes) -> bytes:
        while (size := self._unread.find(end)) < 0:
            self._receive()
        data = bytes(self._unread[:size])
        del self._unread[: size + len(end)]
        return data

    def _read(self, size: int) -> bytes:
        while len(self._unread) < size:
            self._receive()
        data = bytes(self._unread[:size])
        del self._unread[:size]
        return data

    def _chunks(self) -> Iterator[bytes]:
        while size := int(self._until(b"\r\n"), 16):
            yield self._read(size)
            self._until(b"\r\n")
        self._until(b"\r\n")


def _request_head(method: str, path: str, headers: Mapping[str, str], size: Optional[int]) -> bytes:
    """Return the request line and the headers. A body without a size is sent in chunks."""
    lines = [f"{method} {path} HTTP/1.1", "Host: agent", "Transfer-Encoding: chunked" if size is None else f"Content-Length: {size}"]
    lines += [f"{name}: {value}" for name, value in headers.items()]
    if CONTROL.search("".join(lines)):
        raise ValueError("a header, a name or a path has a line break or another control character: leave it out")
    return ("\r\n".join(lines) + "\r\n\r\n").encode()


@lru_cache(maxsize=16)  # within a second, answers to the same kind of call have the same head
def _parse_head(head: bytes) -> Tuple[int, Mapping[bytes, bytes], Optional[int], bool]:
    """Return an answer's status, its headers, the size of its body (None if it is chunked), and whether it is the connection's last."""
    first, *lines = head.split(b"\r\n")
    fields = {}
    for line in lines:
        name, _, value = line.partition(b":")
        fields[name.lower()] = value.strip()
    size = None if b"transfer-encoding" in fields else int(fields.get(b"content-length", 0))
    return int(first.split(b" ", 2)[1]), fields, size, fields.get(b"connection") == b"close"


def _unanswered(problem: Exception, *, unread: bool = False) -> FairleadError:
    error = FairleadError("outcome_unknown", f"the agent did not respond: {problem or type(problem).__name__}")
    error._unread = unread
    return error


def _lines(pieces: Iterable[bytes]) -> Iterator[bytes]:
    rest = b""
    for piece in pieces:
        *lines, rest = (rest + piece).split(b"\n")
        yield from lines


def _send(sock: socket.socket, request: bytes, unsent: Optional[queue.Queue[bytes]] = None) -> bool:
    """Send a request, and report whether all of it was sent."""
    try:
        sock.sendall(request)
        while unsent is not None:
            piece = unsent.get()
            sock.sendall(b"%x\r\n%s\r\n" % (len(piece), piece))
            if not piece:
                break
    except (BrokenPipeError, ConnectionResetError):
        return False  # an agent can refuse a request before it has read all of it, and its answer says why
    return True


_connections: weakref.WeakSet[Connection] = weakref.WeakSet()


def _forked() -> None:
    """Close what a forked process has inherited: by the end of a connection the agent notices that the parent is gone."""
    for connection in list(_connections):
        if connection._sock is not None:
            os.close(connection._sock.detach())  # close() could wait for a thread that is not in this process
            connection._sock = None


os.register_at_fork(after_in_child=_forked)


def refusal(status: int, body: bytes) -> FairleadError:
    """Return the error that an answer tells."""
    try:
        error = json.loads(body)["error"]
        return FairleadError(error["code"], error["message"], status=status, reason=error.get("reason", ""))
    except (ValueError, KeyError, TypeError):
        return FairleadError("bad_answer", f"{status} {body[:200]!r}", status=status)


class Pool:
    """The connections of this process to one agent. A call owns its connection until it has read the answer."""

    def __init__(self, path: str, green: bool) -> None:
        self.path = path
        # A semaphore, as a queue of tokens. SimpleQueue is by far the fastest, but waiting for it would block every greenlet.
        self._turns: Union[queue.Queue[None], queue.SimpleQueue[None]] = queue.Queue() if green else queue.SimpleQueue()
        for _ in range(MAX_CALLS):
            self._turns.put(None)
        self._idle: List[Connection] = []
        self._draining = False  # as the latest answer has said

    @contextmanager
    def borrow(self) -> Iterator[Connection]:
        """Lend a connection for a short call, once fewer than ``MAX_CALLS`` are under way."""
        self._turns.get()
        try:
            with self.borrow_for_long() as connection:
                yield connection
        finally:
            self._turns.put(None)

    @contextmanager
    def borrow_for_long(self) -> Iterator[Connection]:
        """Lend a connection at once, for a call that others must not queue behind."""
        connection = self._take()
        try:
            yield connection
        except BaseException as raised:
            if not isinstance(raised, FairleadError):  # such as a greenlet's timeout: the answer may still come
                connection.close()
            raise
        finally:
            self._keep(connection)

    def call(self, method: str, path: str, body: bytes = b"", headers: Mapping[str, str] = {}, *, repeatable: bool = False) -> bytes:
        """Like :meth:`call_once`, but inside a handler it waits through an outage.

        After a lost answer, it sends only a GET, a PUT or a ``repeatable`` request again.
        """
        if running.get() is None:
            return self.call_once(method, path, body, headers)
        repeatable = repeatable or method in ("GET", "PUT")
        return patiently(lambda: self.call_once(method, path, body, self.offered(headers) if body else headers), self.path, repeatable=repeatable)

    def offered(self, headers: Mapping[str, str]) -> Mapping[str, str]:
        """Return the headers with which a handler sends a body.

        A stopping agent can read a request and drop it, which looks like a lost answer. But it serves one whose body it has asked for.
        """
        return {**headers, "Expect": "100-continue"} if self._draining and running.get() else headers

    def call_once(self, method: str, path: str, body: bytes = b"", headers: Mapping[str, str] = {}) -> bytes:
        """Send a request, and return the body of the answer."""
        self._turns.get()  # borrow() would cost every publish two generators, and an interrupted call closes its connection itself
        try:
            connection = self._take()
            try:
                return connection.call(method, path, body, headers)
            finally:
                self._keep(connection)
        finally:
            self._turns.put(None)

    def _take(self) -> Connection:
        try:
            return self._idle.pop()
        except IndexError:
            return Connection(self.path)

    def _keep(self, connection: Connection) -> None:
        if state := connection.fields.get(b"fairlead-state"):
            self._draining = state == b"draining"
        if len(self._idle) < MAX_CALLS:
            self._idle.append(connection)


_pools: Dict[Tuple[object, ...], Pool] = {}
atexit.register(_pools.clear)  # closes their connections


def shared(address: Optional[str]) -> Pool:
    """Return the pool for an agent.

    A forked process gets a new one. So does a process that gevent or eventlet has patched since, and each of its real threads: their
    sockets and locks belong to one thread's event loop.
    """
    path = configured(address)
    green = socket.socket.__module__ != "socket"
    place = os.getpid(), path, threading.get_native_id() if green else None
    return _pools.get(place) or _pools.setdefault(place, Pool(path, green))
