"""Costs of steps and signals, with the fake agent. clients/conformance checks them with a real one."""

import asyncio
import logging
import unittest
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from fairlead_client import FairleadError, Worker, define_job, job, publish, signal
from fairlead_client.delivery import delivery_header
from fairlead_client.testing import FakeAgent, message


@dataclass
class Answer:
    ok: bool


class TestPipelines(unittest.TestCase):
    def setUp(self):
        logging.disable()
        self.addCleanup(logging.disable, logging.NOTSET)
        self.agent = FakeAgent(max_attempts=2).__enter__()
        self.addCleanup(self.agent.__exit__)

    def test_work_returns_while_jobs_wait(self):
        review = define_job("docs", "review", input=int, output=str)

        @review.handle
        def handle(tokens, message):
            message.step("read", lambda: Answer(True), cost=600, used=lambda page: page.ok * tokens, type=Answer)
            return repr(message.wait_for("approval", timeout=0.000001, type=Answer))

        for name in "ab":
            review.publish(7, id=name, key="acme")
        self.agent.work(Worker("docs", handle))
        found = job("docs", id="a", key="acme")
        self.assertEqual((found.paused, found.steps_cost, found.steps[0].cost, found.waiting_for[0].name), ("signal", 7, 7, "approval"))
        self.assertFalse(asyncio.run(review.signal_async("approval", Answer(False), id="a", key="acme")).duplicate)
        self.assertTrue(self.agent.signal("docs", "approval", seq=found.seq, key="acme").duplicate)
        self.assertEqual([step.signal for step in job("docs", id="a", key="acme").steps], [False, True])
        self.agent.time_out("docs", "approval", id="b", key="acme")
        with self.assertRaisesRegex(FairleadError, "wait_timed_out"):
            signal("docs", "approval", id="b", key="acme")
        self.agent.work(Worker("docs", handle))
        self.assertEqual([review.result(id=name, key="acme") for name in "ab"], ["Answer(ok=False)", "None"])
        self.assertEqual(sorted(self.agent.charges), [(1, "acme", "read", 7), (2, "acme", "read", 7)])

    def test_a_signal_of_the_wrong_type_rejects_the_job(self):
        signal("docs", "approval", {"ok": "yes"}, seq=publish("docs").seq)
        self.agent.work(Worker("docs", lambda message: message.wait_for("approval", timeout="3d", type=Answer)))
        self.assertEqual([done.result for done in self.agent.settled], ["reject"])
        self.assertRegex(self.agent.settled[0].reason, "signal 'approval'.*ok: expected a boolean.*cannot be replaced")

    def test_a_step_is_stored_although_used_fails(self):
        publish("docs")
        self.agent.work(Worker("docs", lambda message: message.step("read", dict, cost=5, used=lambda page: page["tokens"])))
        self.assertEqual([done.result for done in self.agent.settled], ["nack", "ack"])
        self.assertEqual([charge.cost for charge in self.agent.charges], [5])

    def test_an_agent_that_cannot_charge_runs_no_step(self):
        def refuse(*_):
            raise FairleadError("needs_steps", "the queue has no steps", status=409)

        ran, self.agent.charge_step = [], refuse
        publish("docs")
        self.agent.work(Worker("docs", lambda message: message.step("read", lambda: ran.append(1), cost=5)))
        self.assertIn("needs_steps", self.agent.settled[0].reason)
        self.assertEqual(ran, [])

    def test_a_step_names_its_delivery_in_any_thread(self):
        with ThreadPoolExecutor(1) as pool:
            self.assertEqual(pool.submit(message(token="t17").step, "start", delivery_header).result(), {"Fairlead-Delivery": "t17"})
            self.assertEqual(pool.submit(delivery_header).result(), {})

    def test_a_test_message_times_out_at_once(self):
        self.assertIsNone(message().wait_for("approval", timeout="3d"))

    def test_a_star_import_keeps_the_standard_signal_module(self):
        names = {}
        exec("import signal; from fairlead_client import *", names)
        self.assertTrue(hasattr(names["signal"], "SIGTERM"))
