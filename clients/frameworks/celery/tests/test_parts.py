"""Messages that need several broadcasts."""

import os
import unittest
from base64 import b64encode
from unittest import mock

from fairlead_client import FairleadError
from fairlead_client.celery import parts
from fairlead_client.celery.envelope import read_envelope


def envelope(body):
    properties = {"body_encoding": "base64", "delivery_tag": "", "delivery_info": {}}
    return {"body": b64encode(body).decode(), "headers": {"note": "two\nlines"}, "properties": properties}


def broadcasts(message, limit=1 << 20):
    """Return the payload and the content type of each broadcast that an agent with this limit accepts."""
    sent = []

    def broadcast(topic, data, content_type, socket):
        if len(data) > limit:
            raise FairleadError("payload_too_large", "send less", status=413)
        sent.append((data, content_type))

    with mock.patch.object(parts, "broadcast", broadcast):
        parts.send("topic", message, None)
    return sent


class Parts(unittest.TestCase):
    def setUp(self):
        self.assembler = parts.Assembler("topic")

    def receive(self, sent):
        return [message for data, _ in sent if (message := self.assembler.add(data))]

    def test_a_message_that_fits_is_plain_json(self):
        message = envelope(bytes(780_000))
        [(data, content_type)] = broadcasts(message)
        self.assertEqual((read_envelope(data), content_type), (message, "application/json"))

    def test_parts_fit_a_smaller_max_payload(self):
        message = envelope(os.urandom(100_000))
        self.assertEqual(self.receive(broadcasts(message, limit=8000)), [message])
        with self.assertRaisesRegex(FairleadError, "payload_too_large"):
            broadcasts(message, limit=100)

    def test_the_parts_of_two_senders_may_be_mixed(self):
        messages = [envelope(os.urandom(3 << 20)) for _ in range(2)]
        self.assertEqual(self.receive(part for pair in zip(*map(broadcasts, messages), strict=True) for part in pair), messages)

    def test_a_lost_part_is_reported_and_spoils_only_its_message(self):
        message = envelope(os.urandom(25_000))
        sent = broadcasts(message, limit=8000)
        for lost in range(len(sent) - 1):
            with self.subTest(lost), self.assertRaisesRegex(ValueError, "were lost"):
                self.receive(sent[:lost] + sent[lost + 1 :])
        self.assertEqual(self.receive(sent[:-1]), [])
        with mock.patch.object(parts, "EXPIRY", 0), self.assertLogs("fairlead_client") as logs:
            self.assertEqual(self.receive(broadcasts(message, limit=8000)), [message])
        self.assertEqual(["only its first" in line for line in logs.output], [True])

    def test_sizes_are_bounded_and_garbage_is_refused(self):
        message = envelope(bytes(2 << 20))
        sent = broadcasts(message)
        with mock.patch.object(parts, "MAX_MESSAGE", 1 << 20):
            self.assertRaisesRegex(FairleadError, "the limit is 1048576", broadcasts, message)
            self.assertRaisesRegex(ValueError, "larger than", self.receive, sent)
        for garbage in (b"", bytes(40)):
            self.assertRaises(ValueError, self.assembler.add, garbage)
