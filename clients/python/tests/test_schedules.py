"""Schedules, as the fake records them."""

import asyncio
import unittest
from datetime import timedelta
from zoneinfo import ZoneInfo

import fairlead_client as fl
from fairlead_client.testing import FakeAgent


class Schedules(unittest.TestCase):
    def test_calls_are_recorded_and_publish_nothing(self):
        with FakeAgent() as agent:
            fl.schedule("reports", "weekly", b"old", key="a&b", every=60)
            fl.schedule("reports", "weekly", {"n": 1}, key="a&b", cron="0 8 * * 1", timezone=ZoneInfo("Europe/Berlin"), kind="report")
            asyncio.run(fl.schedule_async("reports", "a/b", key=42, every=timedelta(minutes=5), dedup="unfinished", headers={"Region": "eu"}))
            sync, weekly = agent.schedules
            self.assertEqual((weekly.key, weekly.cron, weekly.timezone, weekly.kind), ("a&b", "0 8 * * 1", "Europe/Berlin", "report"))
            self.assertEqual((weekly.data, weekly.every), (b'{"n": 1}', ""))
            self.assertEqual((sync.name, sync.key, sync.dedup, sync.options), ("a/b", "42", "unfinished", {"fairlead-header-region": "eu"}))
            self.assertEqual([one.name for one in fl.schedules("reports", key=42)], ["a/b"])
            self.assertEqual(list(fl.schedules("reports", key=None)), [])
            self.assertEqual([fl.unschedule("reports", "weekly", key=key) for key in ("", "a&b", "a&b")], [False, True, False])
            self.assertEqual(([one.name for one in fl.schedules("reports")], agent.waiting), (["a/b"], []))

    def test_mistakes_are_refused(self):
        with FakeAgent() as agent:
            for options in ({}, {"cron": "@daily", "every": 5}, {"every": 5, "id": "x"}, {"every": 5, "delay": 1}):
                with self.subTest(options), self.assertRaises(fl.FairleadError) as refused:
                    fl.schedule("reports", "s", **options)
                self.assertEqual(refused.exception.code, "bad_request")
            self.assertRaisesRegex(TypeError, "colour", fl.schedule, "reports", "s", every=5, colour="red")
            self.assertRaisesRegex(ValueError, "name", fl.schedule, "reports", "", every=5)
            self.assertEqual(agent.schedules, [])
