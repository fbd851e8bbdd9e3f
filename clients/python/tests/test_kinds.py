"""Kinds, how long an id blocks, payloads in lookups, purges, and pulls that name their queues."""

import unittest

from fairlead_client import FairleadError, Reject, Worker, job, jobs, publish, publish_batch, purge
from fairlead_client.testing import FakeAgent


class TestKinds(unittest.TestCase):
    def test_a_kind_reaches_handlers_and_lists(self):
        with FakeAgent() as agent:
            publish("q", kind="mail")
            publish_batch("q", [{"data": b"", "kind": "sms"}, {"data": b""}])
            self.assertEqual([(found.seq, found.kind) for found in jobs("q", kind="sms")], [(2, "sms")])
            got = []
            agent.work(Worker("q", lambda message: got.append(message.kind), concurrency=1))
            self.assertEqual(got, ["mail", "sms", ""])

    def test_how_long_an_id_blocks(self):
        for dedup, want in {None: [True, True], "window": [True, True], "unfinished": [True, False], "none": [False, False]}.items():
            with self.subTest(dedup), FakeAgent() as agent:
                publish("q", id="a", dedup=dedup)
                unfinished = publish_batch("q", [{"data": b"", "id": "a", "dedup": dedup}])[0]
                agent.work(Worker("q", lambda _: None))
                self.assertEqual([unfinished.duplicate, publish("q", id="a", dedup=dedup).duplicate], want)

    def test_a_delayed_job_shares_its_id_unless_dedup_is_given(self):
        with FakeAgent() as agent:
            forms = [{}, {"delay": "1h"}, {"at": "2999-01-01T00:00:00.123456789Z"}, {"dedup": "none"}]
            self.assertEqual([publish("q", id="a", **form).duplicate for form in forms], [False, False, True, False])
            self.assertEqual(len(agent.waiting), 3)
            self.assertEqual([publish("q", id="b", **form).duplicate for form in ({}, {"delay": "1h", "dedup": "window"})], [False, True])

    def test_bad_options_are_refused(self):
        with FakeAgent():
            for name, value in (("dedup", "always"), ("kind", "k" * 129)):
                with self.subTest(name), self.assertRaisesRegex(FairleadError, name):
                    publish("q", id="a", **{name: value})

    def test_a_payload_comes_on_request_until_the_job_is_done(self):
        def handle(message):
            if message.id == "dead":
                raise Reject("no")

        with FakeAgent() as agent:
            for name in ("done", "dead"):
                publish("q", b"\xff", id=name, content_type="image/png", headers={"region": "eu"})
            self.assertIsNone(job("q", 1).data)
            found = job("q", 1, payload=True)
            self.assertEqual((found.data, found.content_type, found.headers), (b"\xff", "image/png", {"region": "eu"}))
            agent.work(Worker("q", handle))
            self.assertEqual([next(jobs("q", id=name, payload=True)).data for name in ("done", "dead")], [None, b"\xff"])

    def test_a_purge_empties_one_queue(self):
        with FakeAgent() as agent:
            for queue in "aab":
                publish(queue)
            self.assertEqual((purge("a"), job("a", 1).state, [left.queue for left in agent.waiting]), (2, "purged", ["b"]))

    def test_named_queues_take_turns(self):
        with FakeAgent() as agent:
            for queue in "aaabb":
                publish(queue)
            agent.work(Worker("queues:a,b", lambda _: None, concurrency=1))
        self.assertEqual("".join(done.message.queue for done in agent.settled), "ababa")
