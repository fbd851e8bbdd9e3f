"""The socket of :class:`fairlead_client.testing.FakeAgent`."""

from __future__ import annotations

import json
import select
import socket
import struct
import sys
from base64 import b64decode
from datetime import datetime, timedelta, timezone
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingUnixStreamServer
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qsl, quote, unquote, urlsplit

from .errors import FairleadError, seconds
from .fake_events import read_event
from .messages import FRAMES
from .messages import written as written

if TYPE_CHECKING:
    from .testing import FakeAgent

_FIELDS = (
    "key", "priority", "queue", "seq", "attempt", "id", "headers", "content_type", "fence", "token", "cost", "snoozes", "max_attempts", "kind",
    "lock", "lock_limit",
)  # fmt: skip


def _error(refused: FairleadError) -> dict[str, Any]:
    return {"error": {"code": refused.code, "message": refused.message, "reason": refused.reason}}


class Server(ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = 1024

    def __init__(self, agent: FakeAgent) -> None:
        self.agent = agent
        self.connections: set[socket.socket] = set()
        super().__init__(agent.address[len("unix://") :], Exchange)

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exc_info()[1], OSError):  # clients may go away
            super().handle_error(request, client_address)


class Exchange(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Server

    def setup(self) -> None:
        super().setup()
        self.server.connections.add(self.connection)

    def finish(self) -> None:
        self.server.connections.discard(self.connection)
        try:
            super().finish()
        except OSError:
            pass

    def log_message(self, format: str, *_: object) -> None:
        pass

    def begin_stream(self) -> None:
        self.send_response(200)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        self.close_connection = True

    def subscription(self, topic: str) -> None:
        agent = self.server.agent
        self.begin_stream()
        try:
            with agent.changed:
                agent.subscribers[self] = topic
                self.event({"subscribed": topic})
                agent.changed.notify_all()
            self.connection.recv(1)
        finally:
            with agent.changed:
                del agent.subscribers[self]
                agent.changed.notify_all()

    def session(self) -> None:
        agent = self.server.agent
        self.begin_stream()
        try:
            with agent.changed:
                agent.sessions.add(self)
                self.event({"session": f"s{id(self)}"})
            self.connection.recv(1)
        finally:
            with agent.changed:
                agent.sessions.discard(self)
                agent.changed.notify_all()

    def event(self, event: dict[str, Any]) -> None:
        line = json.dumps(event).encode() + b"\n"
        self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line))

    def do_POST(self) -> None:
        try:
            self.route()
        except FairleadError as refused:
            self.answer(refused.status, json.dumps(_error(refused)).encode())

    do_GET = do_PUT = do_DELETE = do_POST

    def route(self) -> None:
        agent, url = self.server.agent, urlsplit(self.path)
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        _, _, kind, name, call, detail, *_ = [unquote(part) for part in url.path.split("/")] + 3 * [""]
        if kind == "session" and call:
            self.answer(204, b"")
        elif kind == "session":
            self.session()
        elif kind == "topics" and self.command == "GET":
            self.subscription(name)
        elif kind == "topics":
            agent.broadcast(name, body, self.headers.get("Content-Type", ""))
            self.answer(204, b"")
        elif kind == "events":
            self.emit(name, body)
        elif kind == "settle":
            results = [{"token": s["token"], "status": agent.settle(s)} for s in json.loads(body)]
            self.answer(200, json.dumps({"results": results}).encode())
        elif kind == "messages":
            self.steps(name, call, detail, body, query)
        elif call == "signals":
            sent = agent.put_signal(name, detail, body.decode().strip() or "true", query)
            self.answer(200 if sent["duplicate"] else 201, json.dumps(sent).encode())
        elif kind == "keys":
            self.plan(None, name, body)
        elif call == "keys":
            self.plan(name, detail, body)
        elif call == "pull":
            self.pull(name, int(query["max"]))
        elif call == "messages":
            self.answer(201, json.dumps(agent.publish(name, body, self.lower_headers())).encode())
        elif call == "check":
            self.answer(200, json.dumps(agent.check(name, self.lower_headers())).encode())
        elif call == "schedules":
            self.schedules(name, detail, body, query.get("key"))
        elif call == "batch":
            self.answer(200, "".join(json.dumps(self.publish_line(name, json.loads(line))) + "\n" for line in body.splitlines()).encode())
        elif detail == "wait":  # the client then gives each wait a connection
            self.close_connection = True
            raise FairleadError("not_found", "this agent has no such call", status=404)
        elif not call:
            self.answer(200, json.dumps(agent.describe(name)).encode())
        elif detail == "purge":
            self.answer(200, json.dumps(agent.purge(name)).encode())
        elif detail == "cancel":
            self.answer(200, json.dumps(agent.cancel(name, json.loads(body))).encode())
        elif not detail:
            self.answer(200, json.dumps({"jobs": agent.jobs(name, query)}).encode())
        elif found := agent.jobs(name, {**query, "seq": detail}):
            self.answer(200, json.dumps(found[0]).encode())
        else:
            raise FairleadError("unknown_job", f"queue {name} has no job {detail}", status=404)

    def lower_headers(self) -> dict[str, str]:
        return {name.lower(): value.encode("latin-1").decode() for name, value in self.headers.items()}

    def emit(self, topic: str, body: bytes) -> None:
        agent = self.server.agent
        with agent.changed:
            agent.events.append(read_event(topic, body, self.lower_headers()))
            seq = len(agent.events)
        self.answer(201, json.dumps({"seq": seq, "duplicate": False}).encode())

    def schedules(self, queue: str, name: str, body: bytes, key: str | None) -> None:
        stored = self.server.agent.stored_schedules
        with self.server.agent.changed:
            if self.command == "DELETE":
                stored.delete(queue, name, key or "")
                self.answer(204, b"")
            else:
                answer = stored.put(queue, name, body, self.lower_headers()) if self.command == "PUT" else stored.page(queue, key)
                self.answer(200, json.dumps(answer).encode())

    def steps(self, token: str, call: str, name: str, body: bytes, query: dict[str, str]) -> None:
        agent = self.server.agent
        if call == "give-way":
            self.answer(200, json.dumps({"give_way": agent.should_give_way(token)}).encode())
        elif call == "signals":
            self.answer(200, json.dumps(agent.wait_for_signal(token, name, seconds(query["timeout"]))).encode())
        elif self.command == "POST":
            self.answer(200, json.dumps({"charged": agent.charge_step(token, name, int(query["cost"]))}).encode())
        elif self.command == "PUT":
            cost = {"cost": int(query["cost"])} if "cost" in query else {}
            self.answer(200, json.dumps(agent.put_step(token, name, body.decode(), **cost)).encode())
        else:
            self.answer(200, "".join(json.dumps(step) + "\n" for step in agent.steps(token)).encode())

    def plan(self, queue: str | None, key: str, body: bytes) -> None:
        plan = json.loads(body)["plan"] if self.command == "PUT" else None
        self.answer(200, json.dumps({"key": key, "plan": plan or "", "queues": self.server.agent.set_plan(key, plan, queue)}).encode())

    def publish_line(self, queue: str, line: dict[str, Any]) -> dict[str, Any]:
        data = b64decode(line.pop("data_base64"))
        headers = {f"fairlead-header-{name.lower()}": value for name, value in line.pop("headers").items()}
        headers["content-type"] = line.pop("content_type", "")
        headers["fairlead-key"] = quote(line.pop("key", ""))
        headers["fairlead-lock"] = quote(line.pop("lock", ""))
        headers.update((f"fairlead-{name.replace('_', '-')}", value) for name, value in line.items())
        try:
            return self.server.agent.publish(queue, data, headers)
        except FairleadError as refused:
            return _error(refused)

    def pull(self, capsule: str, most: int) -> None:
        agent, gone = self.server.agent, select.poll()
        gone.register(self.connection, select.POLLIN)
        with agent.changed:
            while not (taken := agent.take(capsule, most)) and not gone.poll(0):
                agent.changed.wait(0.02)
        deadline = datetime.now(timezone.utc) + timedelta(seconds=agent.lease)
        frames = b""
        for message in taken:
            fields = {name: getattr(message, name) for name in _FIELDS}
            times = {"deadline": written(deadline), "enqueued_at": written(message.enqueued_at)}
            if message.timeout_at:
                times["timeout_at"] = written(message.timeout_at)
            if agent.give_way:
                times["give_way_at"] = written(datetime.now(timezone.utc))
            meta = json.dumps({**fields, **times, "skipped_seconds": agent.skipped_seconds(message)}).encode()
            frames += struct.pack(">II", 4 + len(meta) + len(message.data), len(meta)) + meta + message.data
        self.answer(200 if taken else 204, frames)

    def answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", FRAMES)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
