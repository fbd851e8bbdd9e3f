"""Batches that take several requests."""

import unittest
from unittest import mock

from fairlead_client import publish_batch
from fairlead_client.testing import FakeAgent


class BreakingAgent(FakeAgent):
    def publish(self, queue, data, headers):
        if data == b"break":
            raise ConnectionResetError
        return super().publish(queue, data, headers)


class TestBatch(unittest.TestCase):
    def test_a_broken_request_leaves_only_its_own_jobs_in_doubt(self):
        with BreakingAgent(), mock.patch("fairlead_client.batch.LINES_PER_REQUEST", 2):
            results = publish_batch("q", [{"data": data} for data in ("a", "b", "c", "break", "e", "f")])
        self.assertEqual(
            [result.error.code if result.error else result.seq for result in results],
            [1, 2, "outcome_unknown", "outcome_unknown", "not_sent", "not_sent"],
        )
