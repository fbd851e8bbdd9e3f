"""Publishing, and the HTTP under it."""

import socket
import tempfile
import threading
import unittest
from datetime import datetime, timedelta, timezone
from unittest import mock

from fairlead_client import FairleadError, Published, Worker, publish, run
from fairlead_client.connection import MAX_CALLS, Connection, socket_path
from fairlead_client.testing import FakeAgent


class TestPublish(unittest.TestCase):
    def test_all_of_it_arrives(self):
        every_byte = bytes(range(256))
        got, began = [], datetime.now(timezone.utc)
        with FakeAgent() as agent:
            answer = publish("q", every_byte, key="café/1", priority="high", id="a 1", headers={"Region": "eu"}, content_type="image/png")
            self.assertEqual(answer, Published("q", 0, "café/1", 1, False, ""))
            publish("q", {"order": 17})
            agent.work(Worker("q", got.append, concurrency=1))
        first, second = got
        self.assertEqual(
            (first.data, first.key, first.priority, first.id, first.headers, first.content_type, first.queue, first.attempt, first.fence),
            (every_byte, "café/1", 0, "a 1", {"region": "eu"}, "image/png", "q", 1, 0),
        )
        self.assertLessEqual(began, first.enqueued_at)
        self.assertLessEqual(first.enqueued_at, second.enqueued_at)
        self.assertEqual((second.data, second.content_type, second.key), (b'{"order": 17}', "application/json", ""))

    def test_settings_are_sent_as_the_agent_reads_them(self):
        class Agent(FakeAgent):
            def publish(self, queue, data, headers):
                self.headers = headers
                return super().publish(queue, data, headers)

        at = datetime(2026, 11, 29, 12, tzinfo=timezone.utc)
        with Agent() as agent:
            publish(
                "q", delay=1.5, ttl=timedelta(hours=1), replace=True, plan="free", weight=2.5, compress="gzip", headers={"traceparent": "00-1"}
            )
            sent = {name: value for name, value in agent.headers.items() if name not in ("host", "content-length")}
            self.assertEqual(sent, {
                "fairlead-delay": "1.500000s", "fairlead-ttl": "3600.000000s", "fairlead-replace": "true", "fairlead-plan": "free",
                "fairlead-weight": "2.5", "fairlead-compress": "gzip", "traceparent": "00-1",
            })  # fmt: skip
            publish("q", at=at, replace=30)
            self.assertEqual(datetime.fromisoformat(agent.headers["fairlead-at"]), at)
            self.assertEqual(agent.headers["fairlead-replace"], "30.000000s")
            publish("q", headers={"Empty": ""})
            self.assertEqual(agent.headers["fairlead-header-empty"], "")
            for wrong in ({"id": "a\r\nFairlead-Priority: 0"}, {"id": "\udce9"}, {"headers": {"a: b": ""}}):
                with self.subTest(wrong), self.assertRaises(ValueError):
                    publish("q", **wrong)

    def test_a_refusal_says_why(self):
        class Full(FakeAgent):
            def publish(self, queue, data, headers):
                raise FairleadError("queue_full", "the queue is full", status=429, reason="max_messages")

        with Full(), self.assertRaises(FairleadError) as refused:
            publish("q")
        error = refused.exception
        self.assertEqual((error.code, error.reason, error.status, str(error)), ("queue_full", "max_messages", 429, "queue_full: the queue is full"))

    def test_an_interrupted_call_gives_up_its_turn_and_its_answer(self):
        with FakeAgent():
            with mock.patch.object(Connection, "_receive", side_effect=KeyboardInterrupt):
                for _ in range(MAX_CALLS + 1):
                    self.assertRaises(KeyboardInterrupt, publish, "q", key="interrupted")
            self.assertEqual(publish("q", key="next").key, "next")

    def test_finds_an_agent_that_has_restarted_and_says_when_there_is_none(self):
        with FakeAgent() as agent:
            publish("q")
            agent.stop()
            with self.assertRaises(FairleadError) as missing:
                publish("q")
            self.assertEqual(missing.exception.code, "no_agent")
            agent.start()
            self.assertEqual(publish("q").seq, 2)


class TestConnection(unittest.TestCase):
    def answers(self, *answers):
        """Return a connection to a server that gives each of its connections one of these answers, and closes it."""
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        server = socket.socket(socket.AF_UNIX)
        self.addCleanup(server.close)
        server.bind(f"{folder.name}/s")
        server.listen()

        def serve():
            for answer in answers:
                connection, _ = server.accept()
                connection.recv(10000)
                connection.sendall(answer)
                connection.close()

        threading.Thread(target=serve, daemon=True).start()
        return Connection(f"{folder.name}/s")

    def test_an_answer_in_pieces(self):
        connection = self.answers(
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n3\r\na\nb\r\n2\r\nc\n\r\n0\r\n\r\n",
            b"HTTP/1.1 204 No Content\r\n\r\n",
        )
        self.assertEqual(connection.call("GET", "/"), b"a\nbc\n")
        self.assertEqual(connection.call("GET", "/"), b"")

    def test_a_head_that_takes_several_reads(self):
        long = b"x" * 200_000
        connection = self.answers(b"HTTP/1.1 200 OK\r\nLong: %s\r\nContent-Length: %d\r\n\r\n%s" % (long, len(long), long))
        self.assertEqual((connection.call("GET", "/"), connection.fields[b"long"]), (long, long))

    def test_what_is_left_of_one_answer_is_not_the_start_of_the_next(self):
        connection = self.answers(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n12", b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
        self.assertRaises(FairleadError, connection.call, "GET", "/")
        self.assertEqual(connection.call("GET", "/"), b"ok")

    def test_an_answer_that_breaks_off_is_none(self):
        head = b"HTTP/1.1 200 OK\r\n"
        broken = [b"", head, head + b"Content-Length: 5\r\n\r\n1234", head + b"Transfer-Encoding: chunked\r\n\r\n5\r\n12345\r\n"]
        connection = self.answers(*broken)
        for answer in broken:
            with self.subTest(answer), self.assertRaises(FairleadError) as error:
                connection.call("GET", "/")
            self.assertEqual(error.exception.code, "outcome_unknown")

    def test_a_refusal_can_come_before_all_is_sent(self):
        refusal = b'{"error":{"code":"payload_too_large","message":"cut it"}}'
        connection = self.answers(b"HTTP/1.1 413 Too Large\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(refusal), refusal))
        with self.assertRaisesRegex(FairleadError, "payload_too_large: cut it"):
            connection.call("POST", "/", bytes(10_000_000))

    def test_a_worker_that_may_not_ask_ends(self):
        refusal = b'{"error":{"code":"forbidden","message":"no"}}'
        connection = self.answers(b"HTTP/1.1 403 Forbidden\r\nContent-Length: %d\r\n\r\n%s" % (len(refusal), refusal))
        with self.assertRaisesRegex(FairleadError, "forbidden: no"):
            run(Worker("q", print, socket=connection._path))

    def test_addresses(self):
        self.assertEqual(socket_path("unix:///run/a.sock"), "/run/a.sock")
        self.assertEqual(socket_path("/run/a.sock"), "/run/a.sock")
        for wrong in ("unix://run/a.sock", "http://localhost"):
            with self.subTest(wrong), self.assertRaisesRegex(ValueError, "unix:///path"):
                socket_path(wrong)
