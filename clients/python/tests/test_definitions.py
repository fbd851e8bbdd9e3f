"""Typed jobs and typed steps, with dataclasses."""

from __future__ import annotations

import asyncio
import itertools
import json
import unittest
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, Literal, Optional, Union
from unittest import mock
from uuid import UUID

from fairlead_client import FairleadError, Reject, Retry, RetryAfter, Snooze, Worker, define_job, publish
from fairlead_client.schemas import Schema
from fairlead_client.testing import FakeAgent, async_message, message


@dataclass
class Doc:
    text: str
    parts: list[Doc] = field(default_factory=list)


@dataclass
class Scan(Doc):
    dpi: int = 300


@dataclass
class Summary:
    words: int

    def __post_init__(self):
        if self.words == -1:
            raise ValueError("words is negative")


@dataclass
class Charge:
    amount: int


@dataclass
class Refund:
    amount: int


@dataclass
class Tip(Charge):
    pass


@dataclass
class Booking:
    action: Union[Charge, Refund, Tip]


@dataclass
class Price:
    cents: int

    def __post_init__(self):
        self.cents *= 100


@dataclass
class Stamped:
    """Each instance takes the next stamp from ``clock``."""

    at: Any = None

    def __post_init__(self):
        self.at = next(self.clock)


class Tone(Enum):
    DRY = "dry"


summarize = define_job("q", "summarize", input=Doc, output=Summary)
echo = define_job("q", "echo", input=str)


def count(doc, job):
    return job.step("count", lambda: Summary(len(doc.text.split())), type=Summary)


async def count_async(doc, job):
    return await count(doc, job)


class TestDefinitions(unittest.TestCase):
    def setUp(self):
        self.agent = FakeAgent(max_attempts=1).__enter__()
        self.addCleanup(self.agent.__exit__)

    def test_definitions_share_a_worker(self):
        summarize.publish(Doc("a b"), key="acme", id="d17")
        seq = echo.publish("hello").seq
        self.assertEqual([one.json() for one in self.agent.waiting], [{"text": "a b", "parts": []}, "hello"])
        self.agent.work(Worker("q", [summarize.handle(count), echo.handle(lambda text, _: text)]))
        self.assertEqual((summarize.result(key="acme", id="d17"), echo.result(seq)), (Summary(2), "hello"))
        self.assertRaisesRegex(FairleadError, "invalid_output.*kind 'echo'", summarize.result, seq)

    def test_asyncio(self):
        seq = asyncio.run(summarize.publish_async(Doc("a b"))).seq
        self.agent.work(Worker("q", summarize.handle(count_async)))
        self.assertEqual(asyncio.run(summarize.result_async(seq)), Summary(2))

    def test_an_invalid_payload_is_refused_at_both_ends(self):
        with self.assertRaisesRegex(FairleadError, "invalid_payload.*parts.0.text") as raised:
            summarize.publish(Doc("a", [Doc(17)]))
        self.assertEqual(raised.exception.status, 400)
        for data in ({"text": 17}, "{", b"\xff"):
            publish("q", data, kind="summarize")
        self.agent.work(Worker("q", summarize.handle(count)))
        self.assertEqual([done.result for done in self.agent.settled], ["reject"] * 3)
        self.assertRaisesRegex(FairleadError, "job_failed.*dead.*text: expected a string", summarize.result, 1)

    def test_an_invalid_output_and_an_unknown_kind_fail_the_attempt(self):
        summarize.publish(Doc("a"))
        echo.publish("a")
        with self.assertLogs("fairlead_client"):
            self.agent.work(Worker("q", summarize.handle(lambda *_: Summary("many")), concurrency=1))
        self.assertEqual([done.result for done in self.agent.settled], ["nack", "nack"])
        self.assertIn("output is not valid: words", self.agent.settled[0].reason)
        self.assertIn('no handler for the kind "echo"', self.agent.settled[1].reason)

    def test_result_says_why_it_has_no_output(self):
        for output, says in ((None, "history"), ({}, "words"), (object(), "dropped")):
            seq = summarize.publish(Doc("a")).seq
            self.assertRaisesRegex(FairleadError, "wait_timeout", summarize.result, seq, timeout=0)
            self.agent.work(Worker("q", lambda job, output=output: setattr(job, "output", output)))
            self.assertRaisesRegex(FairleadError, f"invalid_output.*{says}", summarize.result, seq)

    def test_mistakes_are_refused_at_once(self):
        self.assertRaisesRegex(ValueError, "kind", define_job, "q", "", input=Doc)
        self.assertRaisesRegex(TypeError, "bytes", define_job, "q", "k", input=list[bytes])
        self.assertRaisesRegex(TypeError, "sets kind itself", echo.publish, "a", kind="other")
        self.assertRaisesRegex(TypeError, "generator", echo.handle, lambda *_: (yield))
        self.assertRaisesRegex(TypeError, "dictionary", Worker, "q", [print])
        self.assertRaisesRegex(ValueError, "two handlers", Worker, "q", [summarize.handle(count)] * 2)

    def test_a_batch_and_a_schedule_are_validated(self):
        bad, good = Doc(17), Doc("a")
        self.assertRaisesRegex(FairleadError, r"invalid_payload.*jobs\[1\].*text", summarize.publish_batch, [(good, {}), (bad, {})])
        self.assertRaisesRegex(FairleadError, "invalid_payload.*text", summarize.schedule, "daily", bad, every="1d")
        self.assertRaisesRegex(TypeError, r"jobs\[0\] is not a pair", summarize.publish_batch, [good])
        self.assertRaisesRegex(TypeError, "sets kind itself", summarize.publish_batch, [(good, {"kind": "other"})])
        self.assertRaisesRegex(TypeError, "sets kind itself", summarize.schedule, "daily", good, every="1d", kind="other")
        self.assertEqual((self.agent.waiting, self.agent.schedules), ([], []))
        results = asyncio.run(echo.publish_batch_async((text, {"key": text}) for text in "ab"))
        self.assertEqual([(one.seq, one.key, one.kind, one.data) for one in self.agent.waiting], [
            (results[0].seq, "a", "echo", b'"a"'), (results[1].seq, "b", "echo", b'"b"'),
        ])  # fmt: skip
        asyncio.run(echo.schedule_async("daily", "a", key="acme", every="1d"))
        self.assertEqual([(one.key, one.kind, one.data) for one in self.agent.schedules], [("acme", "echo", b'"a"')])

    def test_publish_takes_what_a_step_takes(self):
        for value in (Doc("a"), {UUID(int=1): date(2030, 1, 2)}, [Decimal("1.10")], (1, 2), {3}, 17, True, None, Tone.DRY):
            publish("q", value)
            sent = self.agent.waiting.pop()
            self.assertEqual((sent.json(), sent.content_type), (message().step("s", lambda value=value: value), "application/json"))
        self.assertRaisesRegex(TypeError, "data.*object", publish, "q", object())


class TestRetries(unittest.TestCase):
    def settle(self, retry, function, queue_attempts=5):
        """Return the result and the delay in seconds of each run of one job."""
        job = define_job("q", "k", input=int, output=int, retry=retry)
        with FakeAgent(max_attempts=queue_attempts) as agent, mock.patch("fairlead_client.outcome.log"):
            job.publish(0)
            agent.work(Worker("q", job.handle(function)))
        self.last = agent.settled[-1]
        return [(done.result, float(done.delay[:-1]) if done.delay else None) for done in agent.settled]

    def test_every_failure_follows_the_definition(self):
        async def task(number, _):
            return 1 // number

        def swallow(_, job):
            with suppress(ValueError):
                job.step("s", lambda: "text", type=int)
            return 1

        retry = Retry(max_attempts=4, backoff=[1, "1m"])
        for function, says in ((lambda number, _: 1 // number, "^ZeroDiv"), (task, "^ZeroDiv"), (lambda *_: "text", "output"), (swallow, "step 's'")):
            self.assertEqual(self.settle(retry, function), [("nack", 1), ("nack", 60), ("nack", 60), ("reject", None)])
            self.assertRegex(self.last.reason, says)
        self.assertIn("in swallow", self.last.traceback)

    def test_the_queue_decides_the_rest(self):
        self.assertEqual(self.settle(Retry(max_attempts=2), lambda *_: ""), [("nack", None), ("reject", None)])
        for limit in (0, 2, 9):
            self.assertEqual(self.settle(Retry(max_attempts=limit, backoff="1s"), lambda *_: "", 2), [("nack", 1), ("nack", None)])

    def test_a_handler_keeps_its_verdicts_within_the_attempts(self):
        verdicts = [Snooze(3), RetryAfter(2), Snooze(3), RetryAfter(2), Reject()]

        def function(*_):
            raise verdicts.pop(0)

        retry = Retry(max_attempts=2, backoff=1)
        self.assertEqual(self.settle(retry, function), [("snooze", 3), ("nack", 2), ("snooze", 3), ("reject", None)])
        self.assertEqual(self.settle(retry, function), [("reject", None)])
        self.assertEqual(self.settle(Retry(max_attempts=1), lambda *_: 1), [("ack", None)])

    def test_mistakes_are_refused_at_once(self):
        self.assertRaisesRegex(TypeError, "write Retry", define_job, "q", "k", input=int, retry=3)
        for option, value in (("max_attempts", -1), ("max_attempts", "3"), ("backoff", "soon"), ("backoff", [None])):
            self.assertRaisesRegex(ValueError, f"^{option} is", Retry, **{option: value})


class TestTypedSteps(unittest.TestCase):
    def test_a_step_has_its_type_in_every_run(self):
        steps, doc = {}, Doc("a", [Doc("b")])

        async def resume():
            return await async_message(steps=steps).step("read", self.fail, type=Doc)

        self.assertEqual(message(steps=steps).step("read", lambda: doc, type=Doc), doc)
        self.assertEqual(message(steps=steps).step("read", self.fail, type=Doc), doc)
        self.assertEqual(asyncio.run(resume()), doc)
        self.assertRaisesRegex(ValueError, "step 'read'.*words", message(steps=steps).step, "read", self.fail, type=Summary)

    def test_a_value_that_does_not_fit_is_not_stored(self):
        steps = {}
        self.assertRaisesRegex(ValueError, "step 'read'.*text", message(steps=steps).step, "read", lambda: Doc(17), type=Doc)
        self.assertEqual(steps, {})

    def test_a_lost_value_rejects_the_job_at_once(self):
        def plain(job):
            with suppress(Exception):
                seen.append(job.step("s", compute, type=type(value)))

        async def task(job):
            with suppress(Exception):
                seen.append(await job.step("s", compute, type=type(value)))

        def compute():
            seen.append("ran")
            return value

        losses = ((Booking(Refund(5)), "action: .*Refund.*Charge"), (Price(1), "cents: .*twice"), ({1: "a", "1": "b"}, "2 items"))
        for (value, says), handler in itertools.product(losses, (plain, task)):
            seen, steps = [], {}
            with self.subTest(value), FakeAgent(max_attempts=3) as agent:
                publish("q", "")
                agent.work(Worker("q", handler))
                self.assertEqual(([done.result for done in agent.settled], seen), (["reject"], ["ran"]))
                self.assertRegex(agent.settled[0].reason, f"step 's'.*{says}")
                self.assertRaises(Reject, message(steps=steps).step, "s", compute, type=type(value))
                self.assertEqual(steps, {})


class TestSchemas(unittest.TestCase):
    def test_values_survive(self):
        for annotation, value in (
            (dict[int, set[Tone]], {1: {Tone.DRY}}),
            (tuple[UUID, Decimal, timedelta], (UUID(int=1), Decimal("1.10"), timedelta(hours=1))),
            (tuple[Optional[date], ...], (None, date(2030, 1, 2))),
            (list[Union[Doc, Scan]], [Doc("a"), Scan("b")]),
            (Literal["a", "b"], "b"),
        ):
            schema = Schema(annotation)
            self.assertEqual(schema.read(json.loads(schema.write(value))), value)

    def test_a_value_that_would_be_lost_is_refused(self):
        for annotation, value, says in (
            (Booking, Booking(Refund(5)), "action: .*Refund.*Charge"),
            (dict[str, list[Booking]], {"a": [Booking(Charge(5)), Booking(Tip(5))]}, "a.1.action: .*Tip.*Charge"),
            (Price, Price(1), "cents: .*twice"),
            (tuple[Union[str, date], Price], (date(2030, 1, 2), Price(1)), "1.cents: .*twice"),
            (dict, {1: "a", "1": "b"}, ".*2 items"),
        ):
            with self.subTest(value):
                self.assertRaisesRegex(ValueError, f"^{says}", Schema(annotation).write, value)

    def test_a_stamp_is_no_second_conversion_whenever_the_clock_ticks(self):
        for readings in itertools.combinations_with_replacement(range(4), 4):
            Stamped.clock = iter(readings)
            self.assertEqual(json.loads(Schema(Stamped).write(Stamped())), {"at": readings[0]})

    def test_a_salted_hash_is_no_stamp(self):
        Stamped.clock = (f"{salt:060}" for salt in itertools.count())
        self.assertRaisesRegex(ValueError, "^at: .*twice", Schema(Stamped).write, Stamped())

    def test_a_publish_refuses_a_loss(self):
        with FakeAgent():
            self.assertRaisesRegex(FairleadError, "invalid_payload.*action", define_job("q", "k", input=Booking).publish, Booking(Refund(5)))

    def test_finished_work_is_stored_and_its_change_is_logged(self):
        for annotation, value, stored, says in (
            (list[Union[date, str]], [date(2030, 1, 2)], ["2030-01-02"], "0: .*date.*str"),
            (list[Optional[float]], [float("nan")], [None], "0: .*float.*None"),
        ):
            steps, job = {}, message("1", kind="k")
            with self.subTest(value), self.assertLogs("fairlead_client", "WARNING") as logs:
                define_job("q", "k", input=int, output=annotation).handle(lambda *_, value=value: value)(job)
                message(steps=steps).step("s", lambda value=value: value, type=annotation)
                self.assertEqual((job.output, steps), (stored, {"s": stored}))
                self.assertRegex("\n".join(logs.output), f"^.*output.*{says}.*\n.*step 's'.*{says}.*$")

    def test_an_output_is_stored_despite_a_loss(self):
        for value, stored, says in ((Booking(Refund(5)), {"action": {"amount": 5}}, "action: .*Refund.*Charge"), (Price(1), {"cents": 100}, "cents: ")):
            job = message("1", kind="k")
            with self.subTest(value), self.assertLogs("fairlead_client", "WARNING") as logs:
                define_job("q", "k", input=int, output=type(value)).handle(lambda *_, value=value: value)(job)
                self.assertEqual(job.output, stored)
                self.assertRegex("\n".join(logs.output), f"^.*output.*{says}.*$")

    def test_a_value_that_cannot_be_compared_is_stored(self):
        self.assertEqual(Schema(Union[Decimal, str]).write(Decimal("sNaN")), '"sNaN"')
        self.assertEqual(Schema(Decimal).write(Decimal("sNaN")), '"sNaN"')

    def test_harmless_changes_are_allowed(self):
        for annotation, value, arrives in (
            (Optional[Doc], Scan("a", (Scan("b"),)), Doc("a", [Doc("b")])),
            (Doc, {"text": "a"}, Doc("a")),
            (Union[list[float], tuple[float, ...]], (1, 2.5), [1.0, 2.5]),
            (set[int], [2, 1, 2], {1, 2}),
            (dict[str, Optional[UUID]], {1: str(UUID(int=1))}, {"1": UUID(int=1)}),
            (Decimal, 0.1, Decimal("0.1")),
            (set[Union[str, date]], {date(2030, 1, 2)}, {"2030-01-02"}),
            (Union[date, str], "2030-01-02", "2030-01-02"),
            (Union[Tone, str], Tone.DRY, "dry"),
            (Union[Decimal, float], 0.1, 0.1),
            (Union[date, datetime, str], datetime(2030, 1, 2), "2030-01-02T00:00:00"),
            (Union[dict, Charge], Charge(5), {"amount": 5}),
            (list[Optional[float]], [float("nan")], [None]),
            (list[float], [2**53 + 1], [2.0**53]),
            (dict[Union[int, str], int], {1: 1}, {"1": 1}),
            (Any, {1: [date(2030, 1, 2), float("nan"), Charge(5)]}, {"1": ["2030-01-02", None, {"amount": 5}]}),
        ):
            schema = Schema(annotation)
            self.assertEqual(schema.read(json.loads(schema.write(value))), arrives)

    def test_json_of_other_languages(self):
        self.assertEqual(Schema(datetime).read("2030-01-02T03:04:05.123456789Z"), datetime(2030, 1, 2, 3, 4, 5, 123456, timezone.utc))
        self.assertEqual(Schema(Summary).read({"words": 2.0, "added": True}), Summary(2))

    def test_errors_name_the_field(self):
        for annotation, value, says in (
            (Summary, {}, "words: the field is required"),
            (Summary, {"words": True}, "words: expected a number, got a boolean"),
            (Summary, {"words": 1.5}, "words: not a valid int"),
            (list[Summary], [{"words": -1}], "0: words is negative"),
            (Optional[Doc], {"text": None}, "text: expected a string, got null"),
            (dict[str, Tone], {"a": "wet"}, "a: expected one of"),
            (dict[int, str], {"a": ""}, "a: expected a number"),
            (tuple[int, int], [1], "expected 2 items"),
        ):
            self.assertRaisesRegex(ValueError, f"^{says}", Schema(annotation).read, value)
