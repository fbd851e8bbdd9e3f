"""Broadcasts."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from fairlead_client import Broadcast, FairleadError, broadcast, subscribe
from fairlead_client.testing import FakeAgent


class TestTopics(unittest.TestCase):
    def test_each_subscriber_gets_what_follows_on_its_topic(self):
        with FakeAgent():
            broadcast("a/é", "too early")
            with subscribe("a/é") as first, subscribe("a/é") as second:
                broadcast("a", "another topic")
                broadcast("a/é", {"n": 1})
                broadcast("a/é", b"")
                for subscription in (first, second):
                    self.assertEqual([next(subscription), next(subscription)], [Broadcast(b'{"n": 1}', "application/json"), (b"", "")])

    def test_pings_are_skipped_and_drops_are_counted(self):
        with FakeAgent() as agent, subscribe("t") as subscription, self.assertLogs("fairlead_client"):
            for event in ({"event": "ping"}, {"event": "dropped", "count": 3}, {"data": "é"}):
                next(iter(agent.subscribers)).event(event)
            self.assertEqual((next(subscription).data, subscription.dropped), ("é".encode(), 3))

    def test_it_outlasts_a_restart_and_ends_when_another_thread_closes_it(self):
        with FakeAgent() as agent, ThreadPoolExecutor() as threads, subscribe("t") as subscription, self.assertLogs("fairlead_client"):
            agent.stop()
            with agent.changed:
                self.assertTrue(agent.changed.wait_for(lambda: not agent.subscribers, 30))
            with self.assertRaisesRegex(FairleadError, "no_agent"):
                subscribe("t")
            first = threads.submit(next, subscription)
            agent.start()
            with agent.changed:
                self.assertTrue(agent.changed.wait_for(lambda: agent.subscribers, 30))
            broadcast("t", "back")
            self.assertEqual(first.result(30).data, b"back")
            rest = threads.submit(list, subscription)
            subscription.close()
            self.assertEqual(rest.result(30), [])
