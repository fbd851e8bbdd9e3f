"""The agent's rules that no configuration changes. A publish leaves them to the agent, whose answer comes too late for a transaction.

The agent reads more spellings of numbers, durations and times than this module does. A row that it refuses would stay in the table, so
this module refuses what it cannot read.
"""

from __future__ import annotations

import math
import re
import time
from collections.abc import Mapping
from datetime import datetime, timezone

from .errors import MAX_DELAY, FairleadError, seconds
from .values import MAX_KIND, MAX_LOCK, MAX_LOCK_LIMIT

MAX_PAYLOAD = 64 << 20  # bytes
MAX_KEY = 128  # bytes, where each that is not plain counts as three
MAX_VALUE = 1024  # bytes of a content type, traceparent or tracestate
MAX_HEADERS = 64
MAX_HEADER_BYTES = 8192
MAX_TIMEOUT = 365 * 86400  # seconds

_TEXT_LIMITS = {"id": 256, "kind": MAX_KIND, "content_type": MAX_VALUE, "plan": MAX_VALUE, "priority": MAX_VALUE}
_WHOLE_RANGES = {"cost": (0, 10**9), "lock_limit": (1, MAX_LOCK_LIMIT)}
_LEVELS = (0, 99)
_TRUE, _FALSE = ("true", "yes", "on", "1"), ("false", "no", "off", "0")

_QUEUE = re.compile("[A-Za-z0-9_-]{1,48}")
_PLAIN = re.compile(b"[A-Za-z0-9_-]+")
_CONTROL = re.compile("[\0-\x1f\x7f-\x9f]")
_NUMBER = re.compile(r"[-+]?[0-9]+(\.[0-9]+)?")
_RESERVED = re.compile("content-type|content-encoding|nats-.*|fairlead-.*")
_UNIX_TIME = re.compile(r"[0-9]{10}(\.[0-9]+)?")


def check_job(queue: str, data: bytes, fields: Mapping[str, str], headers: Mapping[str, str], *, scaled: bool) -> dict[str, str]:
    """Return the options of a draft in forms that every agent reads, or raise :class:`FairleadError` with the code that an agent gives.

    A priority that is ``scaled`` is not a level yet, so it has no range.
    """
    if not isinstance(queue, str) or not _QUEUE.fullmatch(queue):
        raise _refusal(f"the queue's name {queue!r:.64} is not valid: use 1 to 48 of A-Z a-z 0-9 _ -")
    if len(data) > MAX_PAYLOAD:
        cure = "store the data elsewhere, and publish a reference to it"
        raise FairleadError("payload_too_large", f"the payload has {len(data)} bytes, but the limit is {MAX_PAYLOAD}: {cure}", status=413)
    checked = dict(fields)
    _check_names(checked)
    _check_numbers(checked, scaled)
    _check_switches(checked)
    _check_times(checked)
    _check_headers(headers)
    return checked


def _refusal(problem: str, code: str = "bad_request") -> FairleadError:
    return FairleadError(code, problem, status=400)


def _encoded(name: str, value: str, code: str) -> bytes:
    """Return text as UTF-8. An error from PostgreSQL itself would abort the app's transaction."""
    if "\0" in value:
        raise _refusal(f"{name} has a NUL character, which PostgreSQL cannot store: leave it out", code)
    try:
        return value.encode()
    except UnicodeEncodeError:
        raise _refusal(f"{name} has half of a surrogate pair: cut text between characters", code) from None


def _check_text(name: str, value: str, limit: int) -> None:
    if (size := len(_encoded(name, value, "invalid_header"))) > limit:
        raise _refusal(f"{name} has {size} bytes, but the limit is {limit}", "invalid_header")
    if _CONTROL.search(value):
        raise _refusal(f"{name} has a control character: remove that character", "invalid_header")


def _check_names(fields: Mapping[str, str]) -> None:
    key = _encoded("key", fields.get("key", ""), "invalid_key")
    if (size := len(key) + 2 * len(_PLAIN.sub(b"", key))) > MAX_KEY:
        raise _refusal(f"key has {size} bytes after encoding, but the limit is {MAX_KEY}: use a shorter key, or a hash of it", "invalid_key")
    if (size := len(_encoded("lock", fields.get("lock", ""), "bad_request"))) > MAX_LOCK:
        raise _refusal(f"lock has {size} bytes, but the limit is {MAX_LOCK}: use a shorter name, or a hash of it")
    if "lock_limit" in fields and "lock" not in fields:
        raise _refusal("lock_limit needs a lock: add a lock, or remove the limit")
    for name, limit in _TEXT_LIMITS.items():
        _check_text(name, fields.get(name, ""), limit)


def _number(text: str) -> float:
    return float(text) if _NUMBER.fullmatch(text) else math.nan


def _check_numbers(fields: Mapping[str, str], scaled: bool) -> None:
    is_level = not scaled and _NUMBER.fullmatch(fields.get("priority", ""))  # other text may be a level's name
    for name, (least, most) in {**_WHOLE_RANGES, **({"priority": _LEVELS} if is_level else {})}.items():
        number = _number(fields.get(name, str(least)))
        if not (least <= number <= most and number.is_integer()):
            code = "priority_out_of_range" if name == "priority" and number.is_integer() else "bad_request"
            raise _refusal(f"{name} is {fields[name]!r:.32}: use a whole number from {least} to {most}", code)
    if not 0.001 <= _number(fields.get("weight", "1")) <= 1000:
        raise _refusal(f"weight is {fields['weight']!r:.32}: use a number from 0.001 to 1000", "invalid_weight")


def _check_switches(fields: dict[str, str]) -> None:
    if fields.get("compress", "gzip").lower() not in ("gzip", *_TRUE, *_FALSE):
        raise _refusal(f"compress is {fields['compress']!r:.32}: use 'gzip'")
    dedup = fields.get("dedup", "window").lower()
    if dedup not in ("window", "unfinished", "none"):
        raise _refusal(f"dedup is {fields['dedup']!r:.32}: use 'window', 'unfinished' or 'none'")
    replace = fields.get("replace", "false").lower()
    if replace in _FALSE:
        fields.pop("replace", None)
    elif replace not in _TRUE and not 0 < _seconds(replace) <= MAX_DELAY:
        raise _refusal(f"replace is {fields['replace']!r:.32}: use True, or a duration such as '5m'")
    # The agent would accept the row's id, but no other job has that id, so the option would do nothing.
    if "replace" in fields and "id" not in fields:
        raise _refusal("replace needs an id: give the job the id of the job that it replaces")
    if dedup == "unfinished" and "id" not in fields:
        raise _refusal("dedup='unfinished' needs an id: add one")


def _seconds(text: str) -> float:
    try:
        return seconds(text)
    except ValueError:
        return math.nan


def _check_times(fields: dict[str, str]) -> None:
    if "delay" in fields and "at" in fields:
        raise _refusal("the job has both delay and at: give only one of them")
    wait = _seconds(fields.get("delay", "0"))
    if not wait <= MAX_DELAY:
        raise _refusal(f"delay is {fields['delay']!r:.32}: use seconds, a timedelta or text such as '5m', of at most ten years")
    if "at" in fields:
        start = _moment(fields["at"])
        fields["at"], wait = start.isoformat(), start.timestamp() - time.time()
        if wait > MAX_DELAY:
            raise _refusal(f"at is {fields['at']}: use a time within ten years")
    for name, most, words in (("ttl", MAX_DELAY, "ten years"), ("timeout", MAX_TIMEOUT, "a year")):
        if name in fields and not 0 < _seconds(fields[name]) <= most:
            raise _refusal(f"{name} is {fields[name]!r:.32}: use seconds, a timedelta or text such as '5m', above 0 and at most {words}")
    if "ttl" in fields and wait >= _seconds(fields["ttl"]):
        raise _refusal(f"the job would expire before it is due: use a ttl above {wait:.0f} seconds")


def _moment(text: str) -> datetime:
    try:
        if _UNIX_TIME.fullmatch(text):
            return datetime.fromtimestamp(float(text), timezone.utc)
        if (moment := datetime.fromisoformat(text)).tzinfo:
            return moment.astimezone(timezone.utc)
    except (OverflowError, ValueError):
        pass
    raise _refusal(f"at is {text!r:.64}: use a datetime, or text such as '2026-11-29T12:00:00Z'")


def _check_headers(headers: Mapping[str, str]) -> None:
    seen, sizes = set(), []
    for given, value in headers.items():
        name = given.lower()
        is_trace = name in ("traceparent", "tracestate")
        if _RESERVED.fullmatch(name):
            raise _refusal(f"the header name {given!r:.64} is reserved: use another name", "invalid_header")
        if name in seen:
            raise _refusal(f"the header {name!r:.64} is given twice, with different capitalisation", "invalid_header")
        seen.add(name)
        _check_text(f"the header {name:.64}", value, MAX_VALUE if is_trace else MAX_HEADER_BYTES)
        if not is_trace:
            sizes.append(len(name) + len(value.encode()))
    if len(sizes) > MAX_HEADERS or sum(sizes) > MAX_HEADER_BYTES:
        limits = f"{MAX_HEADERS} headers, with {MAX_HEADER_BYTES} bytes in total"
        raise _refusal(f"a job can have at most {limits}: put the rest into the payload", "invalid_header")
