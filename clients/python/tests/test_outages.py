"""The calls of a handler during an outage. clients/conformance restarts a real agent."""

import asyncio
import socket
import tempfile
import threading
from contextvars import copy_context
from functools import partial
from unittest import mock

from fairlead_client import BatchResult, FairleadError, Worker, define_job, emit_async, publish, publish_async, publish_batch, publish_batch_async, wait
from fairlead_client.outages import MAX_UNANSWERED, Running, on_behalf_of
from fairlead_client.testing import async_message, message
from test_worker import PATIENCE, Case

STORED = b'{"queue":"q","priority":0,"key":"","seq":7,"duplicate":false}\n'


def store(connection):
    connection.recv(65536)
    connection.sendall(b"HTTP/1.1 201 Created\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(STORED), STORED))


def drain(connection):
    connection.recv(65536)
    head = b"HTTP/1.1 201 Created\r\nFairlead-State: draining\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % len(STORED)
    connection.sendall(head + STORED)


def ask(connection):
    assert connection.recv(65536).endswith(b"Expect: 100-continue\r\n\r\n")
    connection.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
    drain(connection)


def refuse_as_full(connection):
    connection.recv(65536)
    body = b'{"error":{"code":"broker_unavailable","message":"no room","reason":"storage"}}'
    connection.sendall(b"HTTP/1.1 503 Service Unavailable\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


def ignore(connection):
    connection.recv(1, socket.MSG_PEEK)


def swallow(connection):
    connection.recv(65536)


class TestOutages(Case):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.path = f"{folder.name}/agent.sock"

    def serve(self, *steps):
        """Give each connection to the next step. The socket is gone before the last connection ends."""
        listener = socket.create_server(self.path, family=socket.AF_UNIX)
        listener.settimeout(PATIENCE)
        left = list(steps)

        def accept():
            while left:
                with listener.accept()[0] as connection:
                    step = left.pop(0)
                    if not left:
                        listener.close()
                    step(connection)

        thread = threading.Thread(target=accept)
        thread.start()
        self.addCleanup(thread.join)
        return left

    def code(self, call, **options):
        with self.assertRaises(FairleadError) as raised:
            call("q", socket=self.path, **options)
        return raised.exception.code

    def test_a_request_that_the_agent_has_not_read_is_repeated_only_in_a_handler(self):
        self.serve(ignore, ignore, store)
        self.assertEqual(self.code(publish), "outcome_unknown")
        with on_behalf_of(Running("token", self.path)):
            self.assertEqual(publish("q", socket=self.path).seq, 7)

    def test_a_lost_answer_is_repeated_only_for_a_duplicate_and_not_for_ever(self):
        unsafe = [{}, {"id": "a", "dedup": "none"}, {"id": "a", "dedup": "unfinished"}, {"id": "a", "replace": True}]
        left = self.serve(*[swallow] * (len(unsafe) + 1 + MAX_UNANSWERED))
        with on_behalf_of(Running("token", self.path)):
            for options, remaining in zip([{"id": "a"}, *unsafe], range(len(unsafe), -1, -1), strict=True):
                self.assertEqual((self.code(publish, **options), len(left)), ("outcome_unknown", remaining))

    def test_a_draining_agent_gets_a_body_only_when_it_asks(self):
        self.serve(drain, swallow, ask, swallow, ask)
        with on_behalf_of(Running("token", self.path)):
            self.assertEqual([publish("q", "x", socket=self.path).seq for _ in range(2)], [7, 7])
            self.assertEqual(publish_batch("q", [{}], socket=self.path), [BatchResult(7)])

    def test_a_wait_that_is_given_up_does_not_hide_a_lost_answer(self):
        self.serve(swallow)
        with on_behalf_of(Running("token", self.path, patience=0.2)):
            self.assertEqual([self.code(publish, id="a"), self.code(publish, id="b")], ["outcome_unknown", "no_agent"])

    def test_a_full_store_is_no_outage(self):
        self.serve(refuse_as_full)
        with on_behalf_of(Running("token", self.path, patience=PATIENCE)):
            self.assertEqual(self.code(publish), "broker_unavailable")

    def test_the_timeout_of_a_wait_applies(self):
        with on_behalf_of(Running("token", self.path)), self.assertLogs("fairlead_client"):
            self.assertEqual(self.code(wait, seq=1, timeout=0.1), "no_agent")

    def test_a_context_that_outlives_its_handler_does_not_wait(self):
        agent, contexts = self.agent(), []
        publish("q")
        agent.work(Worker("q", lambda _: contexts.append(copy_context())))
        with mock.patch("fairlead_client.outages.time.sleep", side_effect=AssertionError("it waits")):
            self.assertEqual(contexts[0].run(self.code, publish), "no_agent")

    def test_a_step_of_a_test_message_does_not_wait(self):
        async def step_async():
            return await async_message().step("send", lambda: asyncio.to_thread(self.code, publish))

        with mock.patch("fairlead_client.outages.time.sleep", side_effect=AssertionError("it waits")):
            self.assertEqual([message().step("send", lambda: self.code(publish)), asyncio.run(step_async())], ["no_agent"] * 2)

    def test_a_cancelled_call_is_not_repeated(self):
        typed = define_job("q", "kind", input=int)
        for call in [
            partial(publish_async, "q"), partial(publish_batch_async, "q", [{}]), partial(emit_async, "topic"),
            partial(typed.publish_async, 1), partial(typed.publish_batch_async, [(1, {})]),
            partial(typed.schedule_async, "tick", 1, every=60), partial(typed.signal_async, "go", seq=1),
        ]:  # fmt: skip
            with self.subTest(call):
                self.assertEqual(self.pauses_of_cancelled(call), 1)

    def pauses_of_cancelled(self, call):
        """Cancel a handler's call during its first pause, and return how often it has paused. Its second pause ends the job."""
        job, pausing, cancelled, pauses = Running("token", self.path), threading.Event(), threading.Event(), []

        def pause(_):
            pauses.append(1)
            job.over = len(pauses) > 1
            pausing.set()
            cancelled.wait(PATIENCE)

        async def handler():
            task = asyncio.ensure_future(call(socket=self.path))
            await asyncio.to_thread(pausing.wait, PATIENCE)
            task.cancel()
            await asyncio.wait([task])
            cancelled.set()

        with on_behalf_of(job), mock.patch("fairlead_client.outages.time.sleep", pause):
            asyncio.run(handler())  # which waits for the call's thread
        return len(pauses)

    def test_an_awaited_call_is_repeated(self):
        self.serve(ignore, ignore, store)
        with on_behalf_of(Running("token", self.path)):
            self.assertEqual(asyncio.run(publish_async("q", socket=self.path)).seq, 7)
