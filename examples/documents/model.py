"""A stand-in for a language model: a server that is slow, bills by the token and has one quota for all callers, and its SDK."""

from __future__ import annotations

import json
import os
import threading
import time
from collections import Counter
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.request import ProxyHandler, build_opener

QUOTA = 14_000  # tokens in any window
WINDOW = 5.0  # seconds
LATENCY = 0.4  # seconds
MAX_ANSWER = 12  # tokens


@dataclass
class Reply:
    text: str
    tokens: int  # billed for the question and the answer


def count_tokens(text: str) -> int:
    return len(text.split())


def estimate(text: str) -> int:
    """Return the most tokens that a call with this text can use."""
    return count_tokens(text) + MAX_ANSWER


def ask(task: str, text: str, document: str) -> Reply:
    """Have the model do a task. Beyond the quota, this raises an HTTPError with the status 429."""
    return Reply(**_request(json.dumps({"task": task, "text": text, "document": document}).encode()))


def bill() -> Any:
    """Return the number of paid ``calls`` by document and task, their ``tokens``, and how many calls were ``refused``."""
    return _request(None)


def _request(body: bytes | None) -> Any:
    with build_opener(ProxyHandler({})).open(os.environ["MODEL_URL"], body, timeout=30) as response:
        return json.load(response)


class Account:
    """The quota and the bill. Several threads may use it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._paid: list[tuple[float, int]] = []  # times and tokens
        self._calls: Counter[str] = Counter()
        self._refused = 0

    def charge(self, call: str, tokens: int) -> bool:
        """Bill a call if the quota allows it, and report whether it does."""
        with self._lock:
            now = time.monotonic()
            if tokens + sum(used for at, used in self._paid if at > now - WINDOW) > QUOTA:
                self._refused += 1
                return False
            self._paid.append((now, tokens))
            self._calls[call] += 1
            return True

    def bill(self) -> dict[str, object]:
        with self._lock:
            return {"calls": dict(self._calls), "tokens": sum(used for _, used in self._paid), "refused": self._refused}


class Model(BaseHTTPRequestHandler):
    account = Account()

    def do_GET(self) -> None:
        self.reply(200, self.account.bill())

    def do_POST(self) -> None:
        call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        words = call["text"].split()
        answers = {"title": words[:3], "keywords": sorted(dict.fromkeys(words), key=len, reverse=True)[:3], "summary": words[:MAX_ANSWER]}
        answer = answers[call["task"]]
        tokens = len(words) + len(answer)
        if not self.account.charge(f"{call['document']}/{call['task']}", tokens):
            return self.reply(429, "the quota is used up")
        time.sleep(LATENCY)
        self.reply(200, {"text": " ".join(answer), "tokens": tokens})

    def reply(self, status: int, answer: object) -> None:
        try:
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())
        except ConnectionError:  # the caller was killed, and has paid all the same
            pass

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Log nothing: the bill lists every call."""


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", 0), Model)
    print(f"MODEL_URL=http://127.0.0.1:{server.server_port}", flush=True)
    server.serve_forever()
