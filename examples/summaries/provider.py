"""A stand-in for the SDK of a language model: slow, billed by the token, and rate-limited for each account."""

from __future__ import annotations

import re
import threading
import time
from collections import defaultdict
from collections.abc import Iterator

REQUESTS_PER_WINDOW = 2
WINDOW = 5.0  # seconds
SECONDS_PER_WORD = 0.2
LONGEST_SUMMARY = 20  # words

_lock = threading.Lock()
_requests: defaultdict[str, list[float]] = defaultdict(list)


class TooManyRequests(Exception):
    """HTTP 429, with its Retry-After in seconds."""

    def __init__(self, retry_after: float) -> None:
        super().__init__("429 Too Many Requests")
        self.retry_after = retry_after


def count_tokens(text: str) -> int:
    return len(text.split())


def summarize(account: str, text: str) -> Iterator[str]:
    """Stream the words of a summary, which is the text's first sentence."""
    now = time.monotonic()
    with _lock:
        recent = _requests[account] = [at for at in _requests[account] if at > now - WINDOW]
        if len(recent) >= REQUESTS_PER_WINDOW:
            raise TooManyRequests(recent[0] + WINDOW - now)
        recent.append(now)
    for word in re.split(r"(?<=[.!?])\s", text)[0].split()[:LONGEST_SUMMARY]:
        time.sleep(SECONDS_PER_WORD)
        yield word
