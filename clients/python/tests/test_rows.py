"""outbox_row. The tests in client/outbox/dbtest compare its rows and its refusals with a real agent."""

import json
import unittest
from base64 import b64decode
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone

from fairlead_client import FairleadError, define_job, outbox_row


@dataclass
class Receipt:
    order: int


def options_of(row):
    options = json.loads(row.options)
    return {"data": b64decode(options.pop("data_base64")), **options}


class TestRows(unittest.TestCase):
    def test_python_values_become_text(self):
        row = outbox_row("mail", {"b": 1e16, "a": 1}, key=42, ttl=timedelta(hours=1), at=datetime(2020, 1, 1, tzinfo=timezone.utc))
        self.assertEqual(row[:3], ("mail", "42", "null"))
        want = {"content_type": "application/json", "ttl": "3600.000000s", "at": "2020-01-01T00:00:00+00:00", "dedup": "window"}
        self.assertEqual(options_of(row), {"data": b'{"b": 1e+16, "a": 1}', **want})

    def test_a_typed_job_is_validated(self):
        receipt = define_job("mail", "receipt", input=Receipt)
        row = receipt.outbox_row(Receipt(17), key="acme")
        options = options_of(row)
        self.assertEqual((row.queue, row.tenant, json.loads(options.pop("data"))), ("mail", "acme", {"order": 17}))
        self.assertEqual(options, {"kind": "receipt", "content_type": "application/json"})
        self.assertRaisesRegex(FairleadError, "invalid_payload", receipt.outbox_row, Receipt("x"))

    def test_what_postgresql_or_the_relay_could_not_take_is_refused(self):
        for options, problem in (
            ({"key": "\ud83d"}, "key has half of a surrogate pair"),
            ({"headers": {"a": "\ud83d"}}, "the header a has half of a surrogate pair"),
            ({"headers": {"a": "1", "A": "2"}}, "given twice"),
            ({"at": "2020-01-01T00:00:00"}, "use a datetime"),
            ({"delay": float("nan")}, "delay is"),
            ({"data": bytes((64 << 20) + 1)}, "payload_too_large"),
        ):
            with self.subTest(problem):
                self.assertRaisesRegex(FairleadError, problem, outbox_row, "mail", **options)
        self.assertRaisesRegex(TypeError, "the relay's agent", outbox_row, "mail", socket="/run/other.sock")
