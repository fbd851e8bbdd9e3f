"""Carries a message that is too large for one broadcast, such as a worker's list of revoked ids.

The message is compressed and sent in numbered parts on its usual topic. A message that fits is sent as plain JSON, which every version of
the adapter reads.
"""

from __future__ import annotations

import logging
import os
import struct
import time
import zlib
from base64 import b64decode, b64encode

from ..errors import FairleadError
from ..topics import broadcast
from .envelope import Envelope, read_envelope, write_envelope

log = logging.getLogger("fairlead_client")

PART_TYPE = "application/vnd.fairlead.part"

MAX_BROADCAST = 1 << 20  # bytes that the agent accepts, unless NATS has a smaller max_payload
MAX_PART = MAX_BROADCAST - 4096  # leaves room for the headers
MIN_PART = 1024
MAX_MESSAGE = 128 << 20  # bytes before compression
MAX_UNFINISHED = 2 * MAX_MESSAGE  # bytes of parts that one listener keeps
EXPIRY = 30.0  # seconds for which a listener waits for a message's next part

BURST = 2 << 20
"""Bytes that are sent at full speed. The agent buffers only twice as many for a subscriber, so the rest is sent at PACE."""

PACE = 16 << 20  # bytes a second

_HEADER = struct.Struct(">16sII")  # the message's id, the part's offset, and the size of all parts together


def send(topic: str, envelope: Envelope, socket: str | None) -> None:
    """Broadcast a message, in parts if it needs them."""
    data = write_envelope(envelope)
    if len(data) <= MAX_BROADCAST:
        try:
            return broadcast(topic, data, content_type="application/json", socket=socket)
        except FairleadError as error:
            if error.code != "payload_too_large":
                raise
    if len(data) > MAX_MESSAGE:
        raise FairleadError("payload_too_large", f"the message for {topic} has {len(data)} bytes, and the limit is {MAX_MESSAGE}")
    _send_parts(topic, _pack(envelope), socket)


def _send_parts(topic: str, data: bytes, socket: str | None) -> None:
    message_id, offset, size = os.urandom(16), 0, MAX_PART
    while part := data[offset : offset + size]:
        if offset >= BURST:
            time.sleep(len(part) / PACE)
        try:
            broadcast(topic, _HEADER.pack(message_id, offset, len(data)) + part, content_type=PART_TYPE, socket=socket)
            offset += len(part)
        except FairleadError as error:
            if error.code != "payload_too_large" or len(part) <= MIN_PART:
                raise
            size = len(part) // 2


def _pack(envelope: Envelope) -> bytes:
    """Compress the envelope's JSON and its body. The body is taken out of Base64, which compresses badly."""
    if envelope["properties"].get("body_encoding") != "base64":
        return zlib.compress(write_envelope(envelope), 1)
    return zlib.compress(write_envelope({**envelope, "body": ""}) + b"\n" + b64decode(envelope["body"]), 1)


def _unpack(data: bytes) -> Envelope:
    decompressor = zlib.decompressobj()
    try:
        head, separator, body = decompressor.decompress(data, MAX_MESSAGE).partition(b"\n")
    except zlib.error as problem:
        raise ValueError(f"its parts cannot be decompressed ({problem})") from None
    if not decompressor.eof:
        raise ValueError(f"it is incomplete, or larger than {MAX_MESSAGE} bytes")
    envelope = read_envelope(head)
    return {**envelope, "body": b64encode(body).decode()} if separator else envelope


class Assembler:
    """Joins the parts on one topic. Each sender's parts arrive in order, mixed with those of others, and any of them may be lost."""

    def __init__(self, topic: str) -> None:
        self._topic = topic
        self._unfinished: dict[bytes, tuple[bytearray, float]] = {}  # with the time of their latest part, the oldest first

    def add(self, part: bytes) -> Envelope | None:
        """Return the message that this part completes, or None. Raise ValueError if the message cannot be read."""
        if len(part) < _HEADER.size:
            raise ValueError("a part has no header")
        message_id, offset, size = _HEADER.unpack_from(part)
        data, _ = self._unfinished.pop(message_id, (bytearray(), 0))
        self._discard_stale()
        if offset != len(data):
            if offset + len(part) - _HEADER.size >= size:  # report it only once, at its last part
                raise ValueError(f"some of its {size} bytes were lost")
            return None
        data += part[_HEADER.size :]
        if len(data) >= size:
            return _unpack(bytes(data))
        self._unfinished[message_id] = data, time.monotonic()
        return None

    def _discard_stale(self) -> None:
        kept = sum(len(data) for data, _ in self._unfinished.values())
        for message_id, (data, latest) in list(self._unfinished.items()):
            if kept <= MAX_UNFINISHED and time.monotonic() < latest + EXPIRY:
                return
            log.warning("topic %s: a message is ignored: only its first %d bytes arrived", self._topic, len(data))
            kept -= len(data)
            del self._unfinished[message_id]
