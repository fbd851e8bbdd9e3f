"""What the frameworks' adapters share."""

import threading
import unittest
from decimal import Decimal
from unittest import mock
from uuid import UUID

from fairlead_client import FairleadError, Worker, publish
from fairlead_client.adapter import queues, tenants
from fairlead_client.adapter.queues import Queues
from fairlead_client.adapter.tenants import NOBODY, Tenant
from fairlead_client.fake_server import Exchange
from fairlead_client.testing import FakeAgent


class TestTenants(unittest.TestCase):
    def test_what_a_callable_may_return(self):
        for value, want in [
            (None, NOBODY), ("", NOBODY), ((None, 2), NOBODY), ("acme", Tenant("acme")), (0, Tenant("0")), (42.0, Tenant("42")),
            (UUID(int=1), Tenant(str(UUID(int=1)))), (("acme", 3), Tenant("acme", 3)), ([7, Decimal("0.5")], Tenant("7", 0.5)),
            (["acme", None], Tenant("acme")),
        ]:  # fmt: skip
            with self.subTest(value):
                self.assertEqual(tenants.choose(lambda *_, value=value: value, "t", (), {}), want)

    def test_anything_else_names_the_task(self):
        for value in (object(), True, {"a": 1}, ("a", 1, 2), ("a", 0), ("a", "2"), ("a", True), ("a", float("nan"))):
            with self.subTest(value), self.assertRaisesRegex((TypeError, ValueError), "tenant callable returned for shop.report"):
                tenants.choose(lambda *_, value=value: value, "shop.report", (), {})

        async def picker(*_):
            pass

        with self.assertRaisesRegex(TypeError, "plain function"):
            tenants.choose(picker, "t", (), {})

    def test_named_then_picked_then_inherited(self):
        def picker(name, args, kwargs):
            return kwargs.get("account")

        elsewhere = []
        with tenants.running(Tenant("parent", 2)):
            self.assertEqual(tenants.choose(picker, "t", (), {"account": "picked"}, "named"), Tenant("named"))
            self.assertEqual(tenants.choose(picker, "t", (), {"account": "picked"}), Tenant("picked"))
            self.assertEqual(tenants.choose(picker, "t", (), {}), Tenant("parent", 2))
            thread = threading.Thread(target=lambda: elsewhere.append(tenants.choose(None, "t", (), {})))
            thread.start()
            thread.join()
        self.assertEqual([tenants.choose(picker, "t", (), {}), *elsewhere], [NOBODY, NOBODY])


class TestQueues(unittest.TestCase):
    def test_names(self):
        mapped = Queues({"mail": "shared", "sms": "shared"}, "the option")
        self.assertEqual(mapped.capsule(["edx.lms.core", "mail", "sms", "a_b"]), "queues:edx-lms-core,shared,a_b")
        with self.assertRaisesRegex(ValueError, "give it one in the option"):
            mapped.name("x" * 49)
        for wrong in (["a"], {"a": "b.c"}, {"a": ""}, {"a": 1}):
            with self.subTest(wrong), self.assertRaisesRegex(ValueError, "the option"):
                Queues(wrong, "the option")

    def test_the_check_names_every_missing_queue_and_the_cure(self):
        class Agent(FakeAgent):
            def describe(self, queue):
                if queue != "there":
                    raise FairleadError("unknown_queue", "no", status=404)
                return super().describe(queue)

        with Agent(), self.assertRaisesRegex(FairleadError, r"'a\.b', 'c': add a-b, c to the queues .*in the option"):
            Queues(None, "the option").check(["a.b", "there", "c"])

    def test_levels_are_clamped_also_after_the_queue_has_lost_some(self):
        with FakeAgent(levels=list("abcde")) as agent:
            known = Queues(None, "")
            self.assertEqual([known.publish("q", b"", level=lambda _, n=n: n).priority for n in (-7, 3, 99)], [0, 3, 4])
            self.assertEqual(known.publish("q", b"").priority, 2)
            agent.levels = ["a", "b"]
            self.assertEqual(known.publish("q", b"", level=lambda _: 99).priority, 1)
            self.assertEqual(known.waiting("q"), 5)

    def test_a_number_needs_a_lookup_only_if_the_queue_lacks_that_level(self):
        with FakeAgent(levels=list("abc")) as agent:
            known = Queues(None, "")
            agent.describe = mock.Mock(wraps=agent.describe)
            self.assertEqual([known.publish("q", b"", level=n).priority for n in (-7, 0, 2)], [0, 0, 2])
            agent.describe.assert_not_called()
            self.assertEqual([known.publish("q", b"", level=n).priority for n in (10**30, 3)], [2, 2])
            with mock.patch.object(queues, "REFRESH", 0):
                self.assertEqual(known.publish("q", b"", level=1).priority, 1)
                agent.describe.assert_called_once()
                agent.levels = list("abcde")
                self.assertEqual(known.publish("q", b"", level=9).priority, 4)
            agent.levels = ["a", "b"]
            self.assertEqual(known.publish("q", b"", level=3).priority, 1)

    def test_a_number_is_clamped_for_a_fake_that_takes_any_level(self):
        with FakeAgent():
            self.assertEqual([Queues(None, "").publish("q", b"", level=n).priority for n in (9, 1)], [2, 1])

    def test_known_levels_outlast_a_queue_without_a_leader(self):
        with FakeAgent() as agent, mock.patch.object(queues, "REFRESH", 0):
            known = Queues(None, "")
            known.get("q")
            agent.describe = mock.Mock(side_effect=FairleadError("broker_unavailable", "no leader", status=503))
            self.assertEqual(known.get("q").levels, 3)
            agent.describe.assert_called_once()

    def test_a_long_kind_keeps_its_end(self):
        with FakeAgent() as agent:
            Queues(None, "").publish("q", b"", kind="é" * 100 + ".send")
        self.assertEqual(agent.waiting[0].kind, "é" * 61 + ".send")

    def test_a_long_name_becomes_a_prefix_and_a_hash(self):
        for name, key in [
            ("a" * 128, "a" * 128),
            ("あ" * 14 + "ab", "あ" * 14 + "ab"),
            ("." * 42, "." * 42),
            ("a" * 129, "a" * 64 + "-c12cb024a2e5551cca0e08fce8f1c5e3"),
            ("a" * 130, "a" * 64 + "-1e3c4f4750c8c29bbfa9ced317788176"),
            ("あ" * 20, "あ" * 7 + "-083f10c7b88d27dbcc5d3aa649ac179f"),
            ("." * 43, "." * 21 + "-ccdd8b01ec84d763e8e50f9ff245fc94"),
            ("~😀" * 9, "~😀" * 4 + "~-9379d171bb931b005bb36df0f79eb7b1"),
        ]:
            with self.subTest(name), FakeAgent():
                self.assertEqual(Queues(None, "").publish("q", b"", key=name).key, key)

    def test_a_worker_declares_as_many_slots_as_the_agent_accepts(self):
        pull, sent = Exchange.pull, []

        def spy(exchange, *arguments):
            sent.append(exchange.headers.get("Fairlead-Slots"))
            pull(exchange, *arguments)

        async def handle(message):  # a plain function would need a thread for each slot
            pass

        for concurrency, want in ((32, "32"), (200_000, "100000")):
            with FakeAgent() as agent, mock.patch.object(Exchange, "pull", spy):
                sent.clear()
                publish("q")
                agent.work(Worker("q", handle, concurrency=concurrency))
            self.assertEqual(set(sent), {want})
