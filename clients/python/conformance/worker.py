"""The client as clients/conformance tries it: worker.py work|work-async CAPSULE CONCURRENCY, or publish QUEUE."""

import asyncio
import ctypes
import json
import logging
import os
import signal
import sys
import time
from base64 import b64decode, b64encode
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import datetime
from decimal import Decimal
from functools import partial
from itertools import count
from pathlib import Path
from threading import Lock
from typing import Any, Optional

sys.path.insert(0, str(Path(__file__).parent.parent))

import fairlead_client  # noqa: E402
from fairlead_client import FairleadError, Reject, RetryAfter, Snooze, Worker, publish, run  # noqa: E402

handled = count()  # one step, whichever thread takes it
printing = Lock()
tenant = ContextVar("tenant", default="")


class Unprintable(Exception):
    def __str__(self):
        raise SystemExit


ODDITIES = [BaseException, KeyboardInterrupt, SystemExit, GeneratorExit, asyncio.CancelledError, StopIteration, Unprintable, ValueError("\udc80")]


def say(**line):
    with printing:  # a long line is written in pieces
        sys.stdout.write(json.dumps(line) + "\n")
        sys.stdout.flush()


def order_of(message):
    """Return what the payload asks for."""
    try:
        order = json.loads(message.data)
    except ValueError:
        order = {}
    return order if isinstance(order, dict) else {}


@contextmanager
def around(name, message):
    loud = order_of(message).get("around")
    if loud:
        say(event=name)
    try:
        yield
    finally:
        if loud:
            say(event=f"/{name}")


def begin(message):
    order = order_of(message)
    if order.get("remember"):
        order["inherited"] = tenant.get()
        tenant.set(message.key)
    if not order.get("quiet"):
        fields = ("seq", "attempt", "key", "priority", "queue", "id", "kind", "lock", "lock_limit", "fence", "headers", "content_type")
        say(event="start", data_base64=b64encode(message.data).decode(), **{name: getattr(message, name) for name in fields})
    if "busy_ms" in order:
        ctypes.PyDLL(None).poll(None, 0, order["busy_ms"])  # C code that keeps the GIL
    if "odd" in order:
        raise ODDITIES[order["odd"] % len(ODDITIES)]
    if order.get("reports") == "ordinary":
        message.output, message.cost = {"at": datetime(2026, 1, 2, 3, 4, 5), "big": Decimal("12345678901234567890")}, 12.5
    if order.get("reports") == "impossible":
        message.output, message.progress, message.cost = Lock(), "x" * 2000, -1
    if order.get("reports") == "huge":
        message.output = "x" * (5 << 20)
    if order.get("report"):
        message.progress, message.output, message.cost = "half", message.cost, 1000
    return order


def invoice_step():
    def refuse(_):
        raise KeyError("the root cause")

    try:
        json.dumps([[[[[[[[[[[[[[[object()]]]]]]]]]]]]]]], indent=1, default=refuse)  # with many frames of a library
    except KeyError as cause:
        raise RuntimeError("no invoice " + 2000 * "x") from cause


def run_typed(message: fairlead_client.Message, flaw: str) -> None:
    def handler(*_: object) -> str:
        if flaw == "last":
            raise RuntimeError("as asked")
        return "no number"

    retry = fairlead_client.Retry(max_attempts=1) if flaw == "last" else None
    definition = fairlead_client.define_job(message.queue, message.kind, input=int if flaw == "payload" else dict[str, str], output=int, retry=retry)
    definition.handle(handler)(message)


def call_agent(message: fairlead_client.Message, call: str, socket: Optional[str]) -> None:
    queue, child = message.queue, {"data": {"quiet": True}, "kind": call, "delay": "1h"}
    if call == "batch":
        for result in fairlead_client.publish_batch(queue, [child, child], socket=socket):
            if result.error:
                raise result.error
        return
    {
        "publish": lambda: publish(queue, **child, socket=socket),
        "named": lambda: publish(queue, **child, id=call, socket=socket),
        "emit": lambda: fairlead_client.emit("followed", child["data"], socket=socket),
        "signal": lambda: fairlead_client.signal(queue, "go", seq=message.seq, socket=socket),
        "job": lambda: fairlead_client.job(queue, message.seq, socket=socket),
        "jobs": lambda: list(fairlead_client.jobs(queue, kind="ended", socket=socket)),
        "wait": lambda: fairlead_client.wait(queue, id="ended", socket=socket),
        "cancel": lambda: fairlead_client.cancel(queue, id="unwanted", socket=socket),
        "schedule": lambda: fairlead_client.schedule(queue, "leap", cron="0 0 29 2 *", socket=socket),
    }[call]()


def make_calls(message: fairlead_client.Message, order: dict[str, Any]) -> None:
    """Call the agent as clients/conformance/outages_test.go describes."""
    for _ in range(order.get("before", 0)):
        call_agent(message, order["call"], order.get("socket"))
    say(event="ready", seq=message.seq)
    while "gate" in order and not os.path.exists(order["gate"]):
        time.sleep(0.01)
    say(event="calling", seq=message.seq)
    for _ in range(order.get("times", 1)):
        call_agent(message, order["call"], order.get("socket"))


async def make_calls_async(message: fairlead_client.Message, order: dict[str, Any]) -> None:
    async def call() -> None:
        if order["call"] == "wait":
            await fairlead_client.wait_async(message.queue, id="ended", socket=order.get("socket"))
        else:  # as the other calls for asyncio do
            await asyncio.to_thread(call_agent, message, order["call"], order.get("socket"))

    for _ in range(order.get("before", 0)):
        await call()
    say(event="ready", seq=message.seq)
    while "gate" in order and not os.path.exists(order["gate"]):
        await asyncio.sleep(0.01)
    say(event="calling", seq=message.seq)
    for _ in range(order.get("times", 1)):
        await call()


class Hook(logging.Handler):
    """Prints the failures in the client's log."""

    def emit(self, record: logging.LogRecord) -> None:
        if job := getattr(record, "fairlead_job", None):
            say(event="failed", seq=job["seq"], key=job["key"], error=record.getMessage())


if os.environ.get("FAIRLEAD_TEST_HOOK"):
    logging.getLogger("fairlead_client").addHandler(Hook())


def end(message, order):
    fail = order.get("fail")
    if "typed" in order:
        run_typed(message, order["typed"])
    if data := "x" * order.get("follow_up", 0):
        publish(message.queue, data, delay="1h")
        fairlead_client.publish_batch(message.queue, [{"data": data, "delay": "1h"}])
        fairlead_client.emit("followed", data)
    if order.get("crash"):
        os.kill(os.getpid(), signal.SIGKILL)
    if order.pop("wrap", False):
        try:
            return end(message, order)
        except Exception as verdict:
            raise RuntimeError("a step failed") from verdict
    if fail == "deep":
        invoice_step()
    if fail == "reject":
        raise Reject("bad")
    if fail == "snooze" and message.attempt + message.snoozes == 1:
        raise Snooze(order["after_ms"] / 1000, "throttled", scope=order.get("scope", "key"))
    if fail == "later":
        raise RetryAfter(order["after_ms"] / 1000)
    if fail == "error" or fail == "once" and message.attempt == 1:
        raise RuntimeError("as asked")
    next(handled)
    if not order.get("quiet"):
        context = {"key": message.key, "inherited": order.get("inherited"), "remembered": tenant.get()}
        say(event="end", seq=message.seq, revoked=message.revoked.is_set(), **context)


def begin_step(message, entry):
    """Return whether the step should wait until it has to give way."""
    say(event="step", seq=message.seq, id=entry["name"])
    return entry.get("wait") and message.attempt + message.snoozes == 1


def step_value(message, entry):
    if entry.get("fail") and message.attempt == 1:
        raise RuntimeError("as asked")
    if "bytes" in entry:
        return "x" * entry["bytes"]
    return datetime.now() if entry.get("time") else entry.get("value")


def sleep_as_ordered(message, entry):
    if "until" in entry:
        return message.sleep_until(entry["name"], datetime.fromisoformat(entry["until"]))
    return message.sleep(entry["name"], entry["then_ms" if message.snoozes and "then_ms" in entry else "sleep_ms"] / 1000)


def cost_options(entry):
    return {"cost": entry.get("cost"), "used": float if entry.get("used") else None}


def run_unnamed(message, entry):
    def branch(index, entries):
        for one in entries:
            run_step(message, one)
        return index

    time.sleep(entry.get("plain_ms", 0) / 1000)
    if "progress" in entry:
        message.progress = entry["progress"]
    if "checkpoint" in entry:
        while not message.should_give_way():
            time.sleep(0.01)
        raise Snooze(0)
    pool = ThreadPoolExecutor()
    branches = [pool.submit(branch, *one) for one in enumerate(entry.get("all", entry.get("race", [])))]
    pool.shutdown(wait=False)
    for awaited in [next(as_completed(branches))] if "race" in entry else branches:
        index = awaited.result()
    return index if entry.get("winner") else None


async def run_unnamed_async(message, entry):
    async def branch(index, entries):
        for one in entries:
            await run_step_async(message, one)
        return index

    await asyncio.sleep(entry.get("plain_ms", 0) / 1000)
    if "progress" in entry:
        message.progress = entry["progress"]
    if "checkpoint" in entry:
        while not await message.should_give_way():
            await asyncio.sleep(0.01)
        raise Snooze(0)
    branches = [asyncio.create_task(branch(*one)) for one in enumerate(entry.get("all", entry.get("race", [])))]
    for awaited in [next(asyncio.as_completed(branches))] if "race" in entry else branches:
        index = await awaited
    return index if entry.get("winner") else None


def run_step(message, entry):
    def perform():
        waits = begin_step(message, entry)
        time.sleep(entry.get("ms", 0) / 1000)
        while waits and not message.should_give_way():
            time.sleep(0.01)
        value = step_value(message, entry)
        if entry.get("nested"):
            message.step("inner", lambda: None)
        return value

    with suppress(BaseException if entry.get("swallow") else ()):
        if "name" not in entry:
            return run_unnamed(message, entry)
        if "sleep_ms" in entry or "until" in entry:
            return sleep_as_ordered(message, entry)
        if "timeout_ms" in entry:
            return message.wait_for(entry["name"], timeout=entry["timeout_ms"] / 1000)
        if "to" in entry:
            return fairlead_client.signal(message.queue, entry["name"], entry["value"], id=entry["to"], key=message.key).duplicate
        result = message.step(entry["name"], perform, **cost_options(entry))
        return isinstance(result, str) if entry.get("time") else result


async def run_step_async(message, entry):
    async def perform():
        waits = begin_step(message, entry)
        await asyncio.sleep(entry.get("ms", 0) / 1000)
        while waits and not await message.should_give_way():
            await asyncio.sleep(0.01)
        value = step_value(message, entry)
        if entry.get("nested"):
            await message.step("inner", lambda: None)
        return value

    with suppress(BaseException if entry.get("swallow") else ()):
        if "name" not in entry:
            return await run_unnamed_async(message, entry)
        if "sleep_ms" in entry or "until" in entry:
            return await sleep_as_ordered(message, entry)
        if "timeout_ms" in entry:
            return await message.wait_for(entry["name"], timeout=entry["timeout_ms"] / 1000)
        if "to" in entry:
            return (await fairlead_client.signal_async(message.queue, entry["name"], entry["value"], id=entry["to"], key=message.key)).duplicate
        result = await message.step(entry["name"], perform, **cost_options(entry))
        return isinstance(result, str) if entry.get("time") else result


def handle(message):
    order = begin(message)
    if "steps" in order:
        message.output = [run_step(message, entry) for entry in order["steps"]]
    if "call" in order:
        make_calls(message, order)
    while order.get("hang"):
        time.sleep(60)
    if message.revoked.wait(order.get("ms", 0) / 1000):
        say(event="revoked", seq=message.seq)
        time.sleep(order.get("cleanup_ms", 0) / 1000)
    end(message, order)


async def handle_async(message):
    order = begin(message)
    if "steps" in order:
        message.output = [await run_step_async(message, entry) for entry in order["steps"]]
    if "call" in order:
        await make_calls_async(message, order)
    while order.get("hang"):
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(60)
    if "ms" in order:
        with suppress(asyncio.TimeoutError, asyncio.CancelledError):
            await asyncio.wait_for(message.revoked.wait(), order["ms"] / 1000)
    if message.revoked.is_set():
        say(event="revoked", seq=message.seq)
        await asyncio.sleep(order.get("cleanup_ms", 0) / 1000)
    end(message, order)


def report_kind(kind, message):
    message.output = kind


async def report_kind_async(kind, message):
    message.output = kind


def send(queue):
    for line in sys.stdin:
        order = json.loads(line)
        delay = order.pop("delay_ms", None)
        try:
            done = publish(queue, b64decode(order.pop("data_base64", "")), delay=delay and delay / 1000, **order)
            say(seq=done.seq, duplicate=done.duplicate)
        except FairleadError as refused:
            say(error=refused.code)


async def follow(queue):
    first = {"data": {"report": True, "ms": 300}, "key": "a&b", "id": "first", "cost": 7, "timeout": "1m"}
    await fairlead_client.publish_batch_async(queue, [first, {"key": "a&b", "id": "second", "delay": 3600}])
    await fairlead_client.cancel_async(queue, id="second", key="a&b")
    job = await fairlead_client.wait_async(queue, id="first", key="a&b")
    print(job.state, fairlead_client.wait(queue, id="second", key="a&b").state, job.output)


async def crowd(where, callers, in_threads):
    queue, first = where.split(":")
    ids = [str(int(first) + n) for n in range(callers)]
    threads = ThreadPoolExecutor(callers)

    def wait(id):
        if in_threads:
            return asyncio.wrap_future(threads.submit(fairlead_client.wait, queue, id=id))
        return fairlead_client.wait_async(queue, id=id)

    waits = asyncio.gather(*map(wait, ids))
    await asyncio.sleep(0)
    await fairlead_client.wait_async(queue, id=first, timeout=2)
    say(event="waiting")
    say(event="stopped", handled=sum(job.output == id for job, id in zip(await waits, ids)))


def find(queue, id):
    def keys_of(jobs):
        return ",".join(sorted(job.key or "-" for job in jobs)) or "none"

    def one(call, **key):
        try:
            return keys_of([call(queue, id=id, **key)])
        except fairlead_client.FairleadError as error:
            return "unknown" if error.code == "unknown_job" and str(error).count("without a tenant") == 1 else error

    def wait(*args, **options):
        in_loop = id == "may"  # each form gets one of the case's ids
        return asyncio.run(fairlead_client.wait_async(*args, **options)) if in_loop else fairlead_client.wait(*args, **options)

    keys = [{}, {"key": None}, {"key": fairlead_client.ANY_TENANT}]
    print("job", *(one(fairlead_client.job, **key) for key in keys))
    print("wait", *(one(wait, **key) for key in keys))
    print("jobs", *(keys_of(fairlead_client.jobs(queue, id=id, **key)) for key in keys))


if __name__ == "__main__":
    command, name, *rest = sys.argv[1:]
    if command == "publish":
        send(name)
    elif command == "list":
        print(*(job.state for job in fairlead_client.jobs(name)), sep="\n")
    elif command == "kind":
        print(*(job.kind for job in fairlead_client.jobs(name, kind=rest[0])), sep="\n")
    elif command == "lock":
        fairlead_client.publish_batch(name, [{"lock": rest[0], "lock_limit": 2}])
        fairlead_client.schedule(name, "tick", every=1, dedup="unfinished", lock=rest[0], lock_limit=3)
    elif command == "locks":
        for job in fairlead_client.jobs(name):
            print(job.lock, job.lock_limit, (job.held_back or {}).get("holder", 0))
    elif command == "find":
        find(name, rest[0])
    elif command == "withdraw":
        for id in rest:
            publish(name, id=id)
            fairlead_client.cancel(name, id=id)
            print(fairlead_client.job(name, id=id).state)
    elif command.startswith("crowd"):
        asyncio.run(crowd(name, int(rest[0]), command == "crowd"))
    elif command == "follow":
        asyncio.run(follow(name))
    else:
        handler = handle_async if command == "work-async" else handle
        if kinds := os.environ.get("FAIRLEAD_TEST_KINDS"):
            handler = {kind: partial(report_kind_async if command == "work-async" else report_kind, kind) for kind in kinds.split(",")}
        middleware = [partial(around, "outer"), partial(around, "inner")]
        options = {"concurrency": int(rest[0]), "processes": command == "work-pool", "abandon_after": 1, "middleware": middleware}
        options["prefetch"] = int(os.environ.get("FAIRLEAD_TEST_PREFETCH") or 0)
        run(*(Worker(capsule, handler, **options) for capsule in name.split("+")))
        say(event="stopped", handled=next(handled))
