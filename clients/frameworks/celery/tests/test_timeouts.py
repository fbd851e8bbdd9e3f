"""The timeout of one send."""

from datetime import timedelta
from decimal import Decimal
from unittest import mock

from fairlead_client import FairleadError
from fairlead_client.connection import shared
from fairlead_client.outages import Running, on_behalf_of
from kombu.exceptions import OperationalError
from world import World

NO_LIMITS = [timedelta(microseconds=1), "0.000001", -1, float("nan")]


class Timeouts(World):
    def send_in_a_task(self, **options):
        """Send a task as another task would, while the agent refuses two requests."""
        self.send("early", "connects")
        pool = shared(self.socket)
        call_once, refusals = pool.call_once, [FairleadError("no_agent", "it is restarting")] * 2

        def refusing(*args):
            if refusals:
                raise refusals.pop()
            return call_once(*args)

        with on_behalf_of(Running("token", self.socket)), mock.patch.object(pool, "call_once", refusing):
            return self.send("early", "child", {"retry": False, **options})

    def test_a_send_takes_any_timeout(self):
        for timeout in [*NO_LIMITS, Decimal(5)]:
            with self.subTest(timeout=timeout), self.assertNoLogs("fairlead_client"):
                self.assertEqual(len(self.jobs(self.send("early", "sent", {"timeout": timeout}))), 1)

    def test_a_positive_number_ends_a_tasks_wait(self):
        with self.assertRaisesRegex(OperationalError, "no_agent"):
            self.send_in_a_task(timeout=0.000001)

    def test_a_task_waits_without_a_timeout(self):
        for timeout in (None, 0):
            with self.subTest(timeout=timeout), self.assertNoLogs("fairlead_client"):
                self.assertEqual(len(self.jobs(self.send_in_a_task(timeout=timeout))), 1)

    def test_any_other_timeout_ends_no_wait_and_is_one_warning(self):
        with self.assertLogs("fairlead_client") as logs:
            for timeout in NO_LIMITS:
                with self.subTest(timeout=timeout):
                    self.assertEqual(len(self.jobs(self.send_in_a_task(timeout=timeout))), 1)
        [warning] = logs.output
        self.assertIn("use a positive number of seconds", warning)
