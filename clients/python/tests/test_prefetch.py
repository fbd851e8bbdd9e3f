"""The option prefetch. clients/conformance has the cases that all clients share."""

import contextvars
import os
import queue
import random
import subprocess
import sys
import threading
import unittest
from collections import Counter
from datetime import datetime, timezone
from pathlib import Path
from unittest import mock

from fairlead_client import FairleadError, Worker, publish, work
from fairlead_client.engine import Engine
from fairlead_client.fake_server import Exchange
from fairlead_client.held import MAX_SLOTS, Held, Settings
from fairlead_client.messages import written
from fairlead_client.prefetch import Buffer
from fairlead_client.testing import FakeAgent

PATIENCE = 60


class Clock:
    """Stands in for the module time. Both of its clocks show the same."""

    now = 1000.0

    def monotonic(self):
        return self.now

    time = monotonic

    def sleep(self, seconds):
        self.now += seconds


class Rules(unittest.TestCase):
    """Drives an engine that has no threads, with four handlers that may hold three jobs each. A job's token is its name."""

    def setUp(self):
        self.clock = Clock()
        for module in ("engine", "held", "pause"):
            self.enterContext(mock.patch(f"fairlead_client.{module}.time", self.clock))
        self.enterContext(mock.patch.object(Engine, "_spawn"))
        self.settler = self.enterContext(mock.patch("fairlead_client.engine.Settler")).return_value
        self.crew, self.stop = mock.Mock(), threading.Event()
        self.engine = Engine(Settings("q", 4, None, "/nowhere", 5, 2, 10, prefetch=3), self.crew, self.stop)
        self.engine._open("first")
        self.invite(b"all")

    def invite(self, invitation, session="first"):
        with self.engine._changed:
            self.engine.note_invitation(session, invitation)

    def job(self, token, *, timeout=None, **fields):
        def after(seconds):
            return written(datetime.fromtimestamp(self.clock.now + seconds, timezone.utc))

        limit = {"timeout_at": after(timeout)} if timeout else {}
        return {"token": token, "seq": 1, "queue": "q", "key": "", "priority": 1, "deadline": after(30), **limit, **fields}, b""

    def deliver(self, *jobs, session="first", prefetched=True, revoked=()):
        jobs = [self.job(job) if isinstance(job, str) else job for job in jobs]
        self.engine.take(jobs, session, dict.fromkeys(revoked, "cancelled"), prefetched=prefetched)

    def end(self, *tokens):
        for token in tokens:
            self.engine.ended({"token": token, "result": "ack"})

    def finish(self, count):
        """Let so many jobs run and end, one after the other, and confirm their results."""
        for _ in range(count):
            self.deliver("quick", prefetched=False)
            self.end("quick")
            self.settle("ok")
        self.crew.reset_mock()

    def started(self):
        return "".join(delivery["token"] for call in self.crew.begin.call_args_list for delivery, _ in call.args[0])

    def settle(self, *statuses, between=lambda: None):
        """Run the settlers until each has sent one request for each status, or has nothing left. Return what they have sent."""
        sent = []
        for ended in self.engine._settlers.values():
            answers = list(statuses)

            def ask(settlements, answers=answers):
                sent.extend(settlements)
                between()
                return [answers.pop(0)] * len(settlements)

            self.settler.ask = ask
            self.engine._settle(mock.Mock(empty=ended.empty, get=lambda ended=ended: None if ended.empty() else ended.get()))
        return sent

    def given_back(self):
        sent = [one for one in self.settle("ok") if one["result"] != "ack"]
        self.assertEqual(sent, [{"token": one["token"], "result": "unstarted"} for one in sent])
        return "".join(one["token"] for one in sent)

    def wait(self, seconds):
        """Let time pass, and run one round of the thread that gives jobs back. Return how long it then means to sleep."""
        self.clock.now += seconds
        with mock.patch.object(self.engine._hurry, "wait", side_effect=InterruptedError) as sleep, self.assertRaises(InterruptedError):
            self.engine._watch_waiting(self.engine._buffer)
        return sleep.call_args.args[0]

    def demand(self):
        """Return for how many jobs the worker would pull, and how many slots it would declare beyond its handlers."""
        demand = self.engine.demand()
        return demand.free, demand.extra


class TestAllowance(Rules):
    def test_it_is_the_jobs_that_have_just_ended_from_the_concurrency_up_to_the_option(self):
        extras = []
        for _ in range(14):
            self.finish(1)
            extras.append(self.demand()[1])
        self.assertEqual(extras, [0, 0, 0, 4, 5, 6, 7, 8, 9, 10, 11, 12, 12, 12])
        self.assertEqual(self.demand(), (16, 12))

    def test_an_end_counts_for_100_ms(self):
        self.finish(3)
        self.wait(0.05)
        self.finish(5)
        self.wait(0.049)
        self.assertEqual(self.demand(), (12, 8))
        self.wait(0.002)
        self.assertEqual(self.demand(), (9, 5))
        self.wait(0.05)
        self.assertEqual(self.demand(), (4, 0))

    def test_only_the_latest_response_of_the_open_session_invites(self):
        self.finish(4)
        extras = []
        for invitation, session in [(b"", "first"), (b"all", "older"), (b"keep_one", "first"), (b"", "older"), (b"news", "first")]:
            self.invite(invitation, session)
            extras.append(self.demand()[1])
        self.assertEqual(extras, [0, 0, 4, 4, 0])

    def test_waiting_jobs_use_it_up_and_stay_declared_without_it(self):
        self.finish(5)
        self.deliver(*"abcdefg")
        self.assertEqual(self.demand(), (2, 5))
        self.invite(b"")
        self.assertEqual(self.demand(), (-3, 3))

    def assert_paused_for_a_second(self):
        self.wait(0.999)
        self.finish(4)
        self.assertEqual(self.demand()[1], 0)
        self.wait(0.002)
        self.assertEqual(self.demand()[1], 4)

    def test_while_short_jobs_wait_a_pull_asks_for_one_for_each_handler_or_for_as_many_as_wait(self):
        self.finish(12)
        self.deliver(*"abcdef")
        self.assertEqual((self.engine.demand().least, self.engine._buffer.least(11)), (2, 0))
        self.deliver(*"ghijkl")
        self.assertEqual(self.engine._puller._next_size(self.engine.demand()), 4)
        self.deliver("m")
        self.assertEqual(self.engine._puller._next_size(self.engine.demand()), 0)

    def test_a_job_with_a_lock_pauses_it(self):
        self.deliver(self.job("a", lock="account"))
        self.end("a")
        self.assert_paused_for_a_second()

    def test_a_job_that_has_waited_too_long_pauses_it(self):
        self.deliver(*"abcde")
        self.wait(0.201)
        self.end(*"abcd")
        self.assert_paused_for_a_second()


class TestOrder(Rules):
    def test_the_oldest_jobs_queue_then_level_then_tenant_then_age(self):
        self.deliver(*(self.job(token, key="busy") for token in "1234"))
        self.deliver(
            self.job("a", key="busy"), self.job("b", queue="other", priority=0), self.job("c", key="quiet"), self.job("d", key="calm"),
            self.job("e", key="busy", priority=0), self.job("f", key="busy"),
        )  # fmt: skip
        self.end(*"1ecdab")
        self.assertEqual(self.started(), "1234ecdabf")

    def test_the_lanes_choose_what_a_look_at_every_job_would(self):
        draw, buffer, running = random.Random(1), Buffer(6, 3), []
        for step in range(3000):
            keeps_one, stopping = draw.random() < 0.5, draw.random() < 0.1
            buffer.note_response("first", b"keep_one" if keeps_one else b"all")
            while len(buffer.waiting) < 12:
                fields = {"queue": draw.choice("qr"), "key": draw.choice("aaabcde"), "priority": draw.randrange(2)}
                delivery, _ = self.job(f"{step}-{len(buffer.waiting)}", **fields)
                buffer.add(Held(delivery, 30, 30, 0, may_cut_off=True), b"", 0, prefetched=draw.random() < 0.8)
            if len(running) == 5:
                buffer.note_end(running.pop(draw.randrange(5)).held, 0)
            counts = Counter(job.tenant for job in running)
            jobs = [job for job in buffer.waiting.values() if not (job.prefetched and (stopping or keeps_one and counts[job.tenant]))]
            wanted = sorted((job for job in jobs if job.queue == jobs[0].queue), key=lambda job: (job.level, counts[job.tenant] > 0))[:1]
            self.assertEqual(buffer.start(1, stopping=stopping), wanted)
            running += wanted

    def test_handlers_that_end_together_get_their_jobs_together(self):
        self.deliver(*"abcdefg")
        self.engine.ended({"token": "a", "result": "ack"}, more=True)
        self.end("b")
        self.assertEqual((self.started(), self.crew.begin.call_count), ("abcdef", 2))

    def test_the_last_handler_is_kept_until_the_agent_invites_all(self):
        self.invite(b"keep_one")
        self.deliver(*"abcde")
        self.invite(b"")
        self.assertEqual(self.started(), "abc")
        self.invite(b"all")
        self.assertEqual(self.started(), "abcd")

    def test_a_job_that_was_not_prefetched_takes_the_last_handler(self):
        self.invite(b"keep_one")
        self.deliver(*"abcd")
        self.deliver("e", prefetched=False)
        self.assertEqual(self.started(), "abce")

    def test_a_session_without_an_invitation_keeps_the_agents_order_and_counts_its_tenants(self):
        self.engine._end_session()
        self.engine._open("second")
        self.deliver("a", "b", self.job("c", priority=0), session="second", prefetched=False)
        self.invite(b"keep_one", "second")
        self.deliver("d", session="second")
        self.assertEqual(self.started(), "abc")

    def test_a_job_does_not_begin_in_the_context_of_the_one_that_has_ended(self):
        tenant, seen = contextvars.ContextVar("tenant", default=""), []
        self.deliver(*"abcde")
        self.crew.begin.side_effect = lambda *_: seen.append(tenant.get())
        self.addCleanup(tenant.reset, tenant.set("acme"))
        self.end("a")
        self.assertEqual(seen, [""])


class TestGivingBack(Rules):
    def test_after_200_ms_or_a_twentieth_of_the_time_limit(self):
        self.deliver(*"abcde", self.job("f", timeout=1), self.job("g", timeout=60))
        self.assertAlmostEqual(self.wait(0.049), 0.001)
        self.assertEqual(self.given_back(), "")
        self.assertAlmostEqual(self.wait(0.002), 0.149)
        self.assertEqual(self.given_back(), "f")
        self.wait(0.147)
        self.assertEqual(self.given_back(), "")
        self.wait(0.002)
        self.assertEqual((self.given_back(), self.started(), self.demand()), ("eg", "abcd", (0, 0)))

    def test_only_an_earlier_job_wakes_the_thread(self):
        self.deliver(*"abcde")
        self.wait(0.01)
        self.deliver("f")
        self.assertFalse(self.engine._hurry.is_set())
        self.deliver(self.job("g", timeout=1))
        self.assertTrue(self.engine._hurry.is_set())

    def test_an_overdue_job_does_not_start_even_if_that_thread_is_late(self):
        self.deliver(*"abcde")
        self.clock.now += 5
        self.end("a")
        self.assertEqual((self.given_back(), self.started()), ("e", "abcd"))

    def test_the_time_limit_counts_from_the_delivery(self):
        self.deliver(*"abcd", self.job("e", timeout=10))
        self.wait(0.15)
        self.end("a")
        self.assertAlmostEqual(self.crew.begin.call_args.args[1], 1000)
        for now, revocations in [(1010.2, []), (1010.3, [mock.call("e", "timeout")])]:
            self.clock.now = now
            self.engine._check(self.engine._held["e"], now)
            self.assertEqual(self.crew.revoke.call_args_list, revocations)

    def test_at_a_revocation_once_and_without_a_report_or_a_pause(self):
        self.finish(4)
        self.deliver(*"abcdef")
        self.engine._revoke("e", "cancelled")
        self.engine._revoke("e", "expired")
        self.end("a")
        self.assertEqual((self.given_back(), self.started(), self.demand()[1]), ("e", "abcdf", 5))
        self.assertEqual({call[0] for call in self.crew.mock_calls}, {"begin"})

    def test_at_a_revocation_that_has_overtaken_the_job(self):
        self.deliver(*"ab", revoked="a")
        self.assertEqual((self.given_back(), self.started()), ("a", "b"))

    def test_a_job_that_has_waited_is_revoked_like_any_other(self):
        self.deliver(*"abcde")
        self.end("a")
        self.engine._revoke("e", "cancelled")
        self.assertEqual((self.given_back(), self.crew.revoke.call_args_list), ("", [mock.call("e", "cancelled")]))

    def test_a_stopping_worker_starts_only_what_it_has_not_prefetched(self):
        self.deliver(*"abcde")
        self.stop.set()
        self.end("a", "b")
        self.deliver(self.job("f", key="quiet"))
        self.deliver(*"ghi", prefetched=False)
        self.assertEqual((self.given_back(), self.started()), ("efi", "abcdgh"))

    def test_a_refused_result_is_dropped_quietly(self):
        for status in ("bad_request", "invalid", "expired"):
            with self.subTest(status), self.assertNoLogs("fairlead_client"):
                self.deliver("a", revoked="a")
                self.assertEqual((len(self.settle(status)), self.demand()), (1, (4, 0)))

    def test_a_result_is_repeated_within_its_session(self):
        self.deliver("a", revoked="a")
        self.assertEqual((len(self.settle("unavailable", "ok")), self.demand()), (2, (4, 0)))


class TestLostSession(Rules):
    def reconnect(self):
        self.engine._end_session()
        self.engine._open("second")

    def test_its_waiting_jobs_its_unsent_results_and_its_invitation_are_forgotten(self):
        self.finish(4)
        self.deliver(*"abcdef", revoked="f")
        self.reconnect()
        self.end(*"abcd")
        self.assertEqual((self.given_back(), self.started(), self.demand()), ("", "abcd", (4, 0)))

    def test_a_result_is_not_repeated_to_the_next_agent(self):
        self.deliver("a", revoked="a")
        self.assertEqual((len(self.settle("unavailable", between=self.reconnect)), self.demand()), (1, (4, 0)))

    def test_the_next_agent_is_not_asked_to_adopt_a_job_that_was_given_back(self):
        self.deliver(*"ab", revoked="b")
        self.reconnect()
        self.settler.ask.side_effect = InterruptedError
        with mock.patch.object(self.engine._look, "wait", side_effect=InterruptedError), self.assertRaises(InterruptedError):
            self.engine._extend()
        self.settler.ask.assert_called_once_with([{"token": "a", "result": "extend"}])

    def test_of_late_jobs_only_those_start_that_were_not_prefetched_and_find_a_handler(self):
        self.deliver(*"ab")
        self.reconnect()
        self.deliver("c")
        self.deliver(*"def", prefetched=False)
        self.assertEqual(self.engine.demand().taken, 4)
        self.end(*"abde")
        self.assertEqual((self.given_back(), self.started(), self.demand()), ("", "abde", (4, 0)))


class TestOption(unittest.TestCase):
    def test_a_bad_value_is_refused_at_once(self):
        for value in (-1, MAX_SLOTS + 1, 1.5, "3", True, None):
            with self.subTest(value), self.assertRaisesRegex(ValueError, "prefetch .*: use a whole number from 0 to 100000"):
                Worker("q", print, prefetch=value)

    def test_the_decorator_passes_it_on(self):
        self.assertEqual(work("q", prefetch=3)(print).prefetch, 3)

    def test_only_a_worker_with_the_option_declares_its_handlers(self):
        def declared(concurrency, prefetch, *slots):
            headers = Settings("q", concurrency, None, "", 5, 2, 10, prefetch=prefetch).pull_headers(*slots)
            return headers["Fairlead-Slots"], headers.get("Fairlead-Handlers")

        self.assertEqual(declared(4, 0, 1), ("3", None))
        self.assertEqual(declared(4, 3, 1, 5), ("8", "3"))
        self.assertEqual(declared(MAX_SLOTS + 1, 3, 0, 5), ("100000", "100000"))


# The job "blocks" keeps the GIL until a byte arrives on the standard input.
PROGRAM = """
import ctypes, sys
from fairlead_client import Worker, run

def plain(message):
    print(message.data.decode(), flush=True)
    if message.data == b"blocks":
        ctypes.PyDLL(None).read(0, ctypes.create_string_buffer(1), 1)

async def task(message):
    plain(message)

run(Worker("q", task if sys.argv[1] == "tasks" else plain, concurrency=1, processes=sys.argv[1] == "pool", prefetch=1))
"""


class Inviting(FakeAgent):
    """Hands out quick jobs until a pull asks for two. That pull gets the jobs "blocks" and "waits", and later ones get only "last"."""

    def __init__(self, *, refuses):
        super().__init__()
        self.refuses = refuses
        self.prefetching_pull = None
        self.results = queue.SimpleQueue()

    def before_pull(self, exchange, most):
        if not self.prefetching_pull:
            if most == 2:
                self.prefetching_pull = exchange.path, exchange.headers["Fairlead-Slots"], exchange.headers["Fairlead-Handlers"]
            for data in ("blocks", "waits") if most == 2 else ("quick",):
                publish("q", data)

    def settle(self, settlement):
        with self.changed:
            data = self.running[settlement["token"]].data.decode()
            if data != "quick" and settlement["result"] != "extend":
                self.results.put((data, settlement["result"]))
            if settlement["result"] != "unstarted":
                return super().settle(settlement)
        if self.refuses:
            raise FairleadError("bad_request", 'the result "unstarted" is not valid', status=400)
        return "ok"


class TestBlockedWorker(unittest.TestCase):
    def check(self, mode, *, refuses=False):
        agent, pull, end_headers = self.enterContext(Inviting(refuses=refuses)), Exchange.pull, Exchange.end_headers

        def prepare(exchange, capsule, most):
            agent.before_pull(exchange, most)
            pull(exchange, capsule, most)

        def invite(exchange):
            exchange.send_header("Fairlead-Prefetch", "all")
            end_headers(exchange)

        self.enterContext(mock.patch.multiple(Exchange, pull=prepare, end_headers=invite))
        environment = {**os.environ, "FAIRLEAD_SOCKET": agent.address, "PYTHONPATH": str(Path(__file__).parent.parent)}
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        worker = self.enterContext(subprocess.Popen([sys.executable, "-c", PROGRAM, mode], env=environment, text=True, bufsize=1, **pipes))
        self.addCleanup(worker.kill)

        self.assertEqual(agent.results.get(timeout=PATIENCE), ("waits", "unstarted"))
        self.assertEqual(("&wait=0.100000s&" in agent.prefetching_pull[0], *agent.prefetching_pull[1:]), (True, "2", "1"))
        worker.stdin.write("\n")
        self.assertEqual(agent.results.get(timeout=PATIENCE), ("blocks", "ack"))
        publish("q", "last")
        self.assertEqual(agent.results.get(timeout=PATIENCE), ("last", "ack"))
        worker.terminate()
        printed, logged = worker.communicate(timeout=PATIENCE)
        self.assertEqual(([line for line in printed.split() if line != "quick"], logged, worker.returncode), (["blocks", "last"], "", 0))

    def test_threads_give_a_job_back(self):
        self.check("threads")

    def test_tasks_give_a_job_back(self):
        self.check("tasks")

    def test_a_pool_gives_a_job_back(self):
        self.check("pool")

    def test_it_goes_on_if_an_older_agent_refuses_that(self):
        self.check("threads", refuses=True)


if __name__ == "__main__":
    unittest.main()
