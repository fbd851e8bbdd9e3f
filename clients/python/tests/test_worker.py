"""What a worker promises, against the fake agent. clients/conformance asks the real one."""

import asyncio
import json
import multiprocessing
import signal
import threading
import time
import unittest
from collections import Counter
from unittest import mock

from fairlead_client import FairleadError, Reject, RetryAfter, Worker, publish, run, run_async
from fairlead_client.crew import settlement
from fairlead_client.engine import LIST
from fairlead_client.testing import FakeAgent, message

PATIENCE = 30


class Agent(FakeAgent):
    """Counts what is asked of it."""

    def __init__(self, **settings):
        super().__init__(**settings)
        self.asked = Counter()
        self.most_in_hand = 0

    def take(self, capsule, most):
        taken = super().take(capsule, most)
        self.most_in_hand = max(self.most_in_hand, len(self.running))
        return taken

    def settle(self, settlement):
        status = super().settle(settlement)
        with self.changed:
            self.asked[settlement["result"], status] += 1
            self.changed.notify_all()
        return status

    def wait_for(self, condition):
        with self.changed:
            assert self.changed.wait_for(condition, PATIENCE), "what a test waits for did not happen"


class Case(unittest.TestCase):
    def agent(self, kind=Agent, **settings):
        agent = kind(**settings)
        agent.__enter__()
        self.addCleanup(agent.__exit__)
        return agent

    def results(self, agent):
        return sorted((done.message.data.decode(), done.result) for done in agent.settled)


class TestThreads(Case):
    def test_handles_side_by_side_and_holds_no_more_than_that(self):
        agent, together = self.agent(), threading.Barrier(4)
        for n in range(12):
            publish("q", str(n))
        agent.work(Worker("q", lambda message: together.wait(PATIENCE), concurrency=4))
        self.assertEqual(self.results(agent), sorted((str(n), "ack") for n in range(12)))
        self.assertEqual(agent.most_in_hand, 4)

    def test_nothing_waits_behind_a_slow_job(self):
        agent = self.agent()

        def handle(message):
            if message.data == b"slow":
                agent.wait_for(lambda: len(agent.settled) == 20)

        publish("q", "slow", priority="high")
        for n in range(20):
            publish("q", str(n))
        agent.work(Worker("q", handle, concurrency=2))
        self.assertEqual(agent.settled[-1].message.data, b"slow")
        self.assertEqual(len(agent.settled), 21)

    def test_what_a_handler_raises_decides(self):
        agent = self.agent()

        def handle(message):
            if message.data == b"reject":
                raise Reject("bad")
            if message.data == b"later" and message.attempt == 1:
                raise RetryAfter(90, "busy")
            if message.data == b"once" and message.attempt == 1:
                raise KeyError("missing")

        for text in ("reject", "later", "once"):
            publish("q", text)
        with self.assertLogs("fairlead_client", "ERROR") as logs:
            agent.work(Worker("q", handle))
        told = {(done.message.data, done.message.attempt): done[1:] for done in agent.settled}
        self.assertEqual(told, {
            (b"reject", 1): ("reject", "bad", ""),
            (b"later", 1): ("nack", "busy", "90.000000s"),
            (b"later", 2): ("ack", "", ""),
            (b"once", 1): ("nack", "KeyError: 'missing'", ""),
            (b"once", 2): ("ack", "", ""),
        })  # fmt: skip
        self.assertEqual(len(logs.records), 1, "only a failure that nobody meant is an error")

    def test_extends_the_lease_while_a_job_runs(self):
        agent = self.agent(lease=1)
        publish("q")
        agent.work(Worker("q", lambda message: agent.wait_for(lambda: agent.asked["extend", "ok"] >= 3)))
        self.assertEqual(self.results(agent), [("", "ack")])

    def test_a_revoked_message_is_told(self):
        agent = self.agent()

        def handle(message):
            agent.revoke(message)
            self.assertTrue(message.revoked.wait(PATIENCE))

        publish("q")
        with self.assertLogs("fairlead_client", "WARNING"):
            agent.work(Worker("q", handle))
        self.assertEqual(agent.asked, {("ack", "expired"): 1})

    def test_an_extension_that_comes_too_late_revokes(self):
        lost = threading.Event()

        class Slow(Agent):
            def settle(self, settlement):
                lost.wait(PATIENCE)  # however early the extension was sent
                return super().settle(settlement)

        agent = self.agent(Slow, lease=1)

        def handle(message):
            with agent.changed:
                del agent.running[message.token]
            lost.set()
            self.assertTrue(message.revoked.wait(PATIENCE))

        publish("q")
        with self.assertLogs("fairlead_client", "WARNING"):
            agent.work(Worker("q", handle))
        self.assertEqual(agent.asked, {("extend", "expired"): 1, ("ack", "expired"): 1})

    def test_a_restarted_agent_hears_at_once_what_runs(self):
        agent, handled = self.agent(), []

        def handle(message):
            handled.append(message.data)
            if message.data == b"long":
                agent.stop()
                agent.start()
                agent.wait_for(lambda: agent.asked["extend", "ok"] >= 1)

        publish("q", "long")
        publish("q", "next")
        with self.assertLogs("fairlead_client", "WARNING"):
            agent.work(Worker("q", handle))
        self.assertEqual(sorted(handled), [b"long", b"next"])
        self.assertEqual(self.results(agent), [("long", "ack"), ("next", "ack")])

    def test_asks_again_what_is_not_known_to_be_done(self):
        class Deaf(Agent):
            def settle(self, settlement):
                self.asked["all"] += 1
                return "unavailable" if self.asked["all"] <= 3 else super().settle(settlement)

        agent = self.agent(Deaf)
        publish("q")
        agent.work(Worker("q", lambda message: None))
        self.assertEqual(agent.asked["all"], 4)
        self.assertEqual(self.results(agent), [("", "ack")])

    def test_stop_does_not_wait_for_an_agent_that_is_gone_for_good(self):
        agent, stop = self.agent(), threading.Event()

        def handle(message):
            agent.stop()
            self.addCleanup(agent.start)
            stop.set()

        publish("q")
        with self.assertLogs("fairlead_client", "WARNING") as logs, mock.patch("fairlead_client.engine.FLUSH", 0.1):
            run(Worker("q", handle), stop=stop)
        self.assertIn("1 messages: they come again", logs.output[-1])
        self.assertEqual(agent.settled, [])

    def test_stop_does_not_wait_for_an_agent_that_stands_still(self):
        thaw, stop, thawed = threading.Event(), threading.Event(), []

        class Frozen(Agent):
            def take(self, capsule, most):
                stop.set()
                thawed.append(thaw.wait(PATIENCE))
                return []

        self.agent(Frozen)
        with mock.patch("fairlead_client.engine.HANG_UP", 0.1):
            run(Worker("q", print), stop=stop)
        self.assertEqual(thawed, [])
        thaw.set()

    def test_stop_ends_a_pull_that_waits_and_finishes_what_runs(self):
        agent, stop = self.agent(), threading.Event()

        def handle(message):
            stop.set()
            publish("q", "too late")

        publish("q", "running")
        run(Worker("q", handle, concurrency=1), Worker("idle", handle), stop=stop)
        self.assertEqual(self.results(agent), [("running", "ack")])
        self.assertEqual([left.data for left in agent.waiting], [b"too late"])
        agent.wait_for(lambda: not agent.sessions)

    def test_an_agent_that_refuses_ends_it_when_all_that_runs_is_done(self):
        class Strict(Agent):
            def take(self, capsule, most):
                if capsule == "nowhere" and self.running:
                    raise FairleadError("unknown_capsule", f"there is no capsule {capsule}", status=404)
                return super().take(capsule, most)

        agent, stop = self.agent(Strict), threading.Event()
        publish("q")
        with self.assertRaisesRegex(FairleadError, "there is no capsule nowhere") as refused:
            run(Worker("q", lambda message: stop.wait(PATIENCE)), Worker("nowhere", print), stop=stop)
        self.assertEqual(refused.exception.code, "unknown_capsule")
        self.assertEqual(self.results(agent), [("", "ack")])

    def test_a_process_that_a_handler_forks_can_be_terminated(self):
        agent, ended = self.agent(), []

        def handle(message):
            fork = multiprocessing.get_context("fork")
            parent, child_end = fork.Pipe()
            child = fork.Process(target=lambda: child_end.send("begun") or time.sleep(PATIENCE))
            child.start()
            parent.recv()
            child.terminate()
            child.join()
            ended.append(child.exitcode)

        publish("q")
        agent.work(Worker("q", handle))
        self.assertEqual(ended, [-signal.SIGTERM])

    def test_a_coroutine_that_nobody_awaits_is_no_success(self):
        agent = self.agent(max_attempts=1)

        async def work(message):
            pass

        publish("q")
        with self.assertLogs("fairlead_client", "ERROR"), self.assertWarns(RuntimeWarning):
            agent.work(Worker("q", lambda message: work(message)))
        self.assertEqual(self.results(agent), [("", "nack")])


class TestSettlement(unittest.TestCase):
    def test_many_with_long_reasons_fit_into_a_request(self):
        with self.assertLogs("fairlead_client", "ERROR"):
            longest = settlement(message(), ValueError("\U0001f600" * 2000))
        self.assertLess(LIST * (len(json.dumps(longest)) + 100), 4 << 20)  # tokens are longer than that of a test

    def test_a_reason_is_complete_while_another_thread_sets_up_sysconfig(self):
        # Before Python 3.12, other threads see an empty dictionary during the first use of sysconfig.
        with mock.patch("sysconfig._CONFIG_VARS", {}), self.assertLogs("fairlead_client", "ERROR"):
            settled = settlement(message(), ValueError("no such order"))
        self.assertEqual(settled["reason"], "ValueError: no such order")


class TestTasks(Case):
    def test_handles_side_by_side_and_holds_no_more_than_that(self):
        agent, running = self.agent(), []

        async def handle(message):
            running.append(message)
            while len(running) % 50:
                await asyncio.sleep(0)

        for n in range(100):
            publish("q", str(n))
        agent.work(Worker("q", handle, concurrency=50))
        self.assertEqual(self.results(agent), sorted((str(n), "ack") for n in range(100)))
        self.assertEqual(agent.most_in_hand, 50)

    def test_a_failure_is_tried_again_and_a_revoked_message_told(self):
        agent = self.agent()

        async def handle(message):
            if message.attempt == 1:
                raise ValueError("as asked")
            agent.revoke(message)
            await asyncio.wait_for(message.revoked.wait(), PATIENCE)

        publish("q")
        with self.assertLogs("fairlead_client", "WARNING"):
            agent.work(Worker("q", handle))
        self.assertEqual(agent.asked, {("nack", "ok"): 1, ("ack", "expired"): 1})

    def test_a_cancelled_worker_finishes_what_runs(self):
        agent = self.agent()

        async def main():
            begun, end = asyncio.Event(), asyncio.Event()

            async def handle(message):
                begun.set()
                await end.wait()

            worker = asyncio.ensure_future(run_async(Worker("q", handle)))
            await begun.wait()
            worker.cancel()
            asyncio.get_running_loop().call_soon(end.set)
            with self.assertRaises(asyncio.CancelledError):
                await worker

        publish("q")
        asyncio.run(main())
        self.assertEqual(self.results(agent), [("", "ack")])


if __name__ == "__main__":
    unittest.main()
