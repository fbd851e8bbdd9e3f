"""set_plan against the fake agent. Django's tests ask the real one."""

import asyncio
import os
import tempfile
import unittest
from unittest import mock

import fairlead_client as fl
from fairlead_client.testing import FakeAgent


class TestPlans(unittest.TestCase):
    def test_one_queue_or_all(self):
        with FakeAgent() as agent:
            fl.publish("a")
            fl.publish("b")
            self.assertEqual(fl.set_plan("a/b é", "premium", queue="a"), ["a"])
            self.assertEqual(asyncio.run(fl.set_plan_async(42, "premium")), ["a", "b"])
            self.assertEqual(agent.plans, {("a/b é", "a"): "premium", ("42", None): "premium"})
            fl.set_plan("a/b é", None)
            self.assertEqual(agent.plans, {("42", None): "premium"})
            for key, plan, queue in (("", "premium", None), ("acme", "", None), ("acme", "premium", "")):
                self.assertRaises(ValueError, fl.set_plan, key, plan, queue=queue)

    def test_errors_name_the_variable(self):
        with tempfile.TemporaryDirectory() as folder:
            for address in ("", f"{folder}/admin.sock"):
                with mock.patch.dict(os.environ, FAIRLEAD_ADMIN_SOCKET=address):
                    self.assertRaisesRegex(fl.FairleadError, "FAIRLEAD_ADMIN_SOCKET", fl.set_plan, "acme", "premium")
