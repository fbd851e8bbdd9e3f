"""Sentry's real SDK in a plain worker. This folder's Python has that SDK."""

import logging
import unittest

import sentry_sdk
from sentry_sdk.integrations.logging import LoggingIntegration

from fairlead_client import RetryAfter, Worker, publish
from fairlead_client.testing import FakeAgent

TENANTS = [f"tenant-{number}" for number in range(8)]


class TestSentry(unittest.TestCase):
    def events_of(self, handler, **options):
        events = []
        sentry_sdk.init(dsn="", default_integrations=False, traces_sample_rate=0.5, before_send=lambda event, _: events.append(event), **options)
        sentry_sdk.set_tag("service", "billing")
        with FakeAgent() as agent:
            for key in TENANTS:
                publish("q", key=key)
            agent.work(Worker("q", handler))
        return events

    def test_each_job_has_its_own_trace_and_tenant(self):
        def plain(message):
            sentry_sdk.set_user({"id": message.key})
            sentry_sdk.capture_message(message.key)

        async def coroutine(message):
            plain(message)

        for handler in (plain, coroutine):
            events = self.events_of(handler)
            named = sorted((event["message"], event["user"]["id"], event["tags"]["service"]) for event in events)
            with self.subTest("tenants"):
                self.assertEqual(named, [(key, key, "billing") for key in TENANTS])
            with self.subTest("traces"):
                self.assertEqual(len({event["contexts"]["trace"]["trace_id"] for event in events}), len(TENANTS))

    def test_a_retry_inside_except_is_no_event(self):
        def handle(message):
            if message.attempt > 1:
                logging.getLogger("shop").error("the log reaches Sentry")
                return
            try:
                raise ConnectionError("no route")
            except ConnectionError:
                raise RetryAfter(0)  # noqa: B904

        events = self.events_of(handle, integrations=[LoggingIntegration(event_level=logging.ERROR)])
        self.assertEqual([event["logger"] for event in events], ["shop"] * len(TENANTS))
