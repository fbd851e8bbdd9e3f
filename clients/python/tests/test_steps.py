"""Steps, against the fake agent. clients/conformance asks the real one."""

import asyncio
import logging
import sys
import threading
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import datetime, timezone
from unittest import mock

import fairlead_client as fl
from fairlead_client.testing import FakeAgent, async_message, message

PATIENCE = 30


class Agent(FakeAgent):
    """Counts the calls about steps, and refuses the next ones with the errors in ``refusals``."""

    def __init__(self, **settings):
        super().__init__(**settings)
        self.calls = Counter()
        self.refusals = {"read": [], "put": [], "ask": []}

    def settle(self, settlement):
        # A job that forgets its steps would pause for ever, and its test would never end.
        if len(self.settled) >= 100 and settlement["result"] == "snooze":
            settlement = {"token": settlement["token"], "result": "reject", "reason": "the job pauses for ever"}
        return super().settle(settlement)

    def note(self, call):
        self.calls[call] += 1
        if self.refusals[call]:
            status, code = self.refusals[call].pop(0)
            raise fl.FairleadError(code, "refused", status=status)

    def steps(self, token):
        self.note("read")
        return super().steps(token)

    def put_step(self, token, name, value):
        self.note("put")
        return super().put_step(token, name, value)

    def should_give_way(self, token):
        self.note("ask")
        return super().should_give_way(token)


class Case(unittest.TestCase):
    def setUp(self):
        self.agent = Agent(max_attempts=2).__enter__()
        self.addCleanup(self.agent.__exit__)
        self.ran = []
        self.errors = []
        handler = logging.Handler(logging.ERROR)
        handler.emit = self.errors.append
        for name in ("fairlead_client", "asyncio"):
            logging.getLogger(name).addHandler(handler)
            self.addCleanup(logging.getLogger(name).removeHandler, handler)

    def work(self, handler, publish=None, **options):
        """Run one job to its end, and return how its deliveries were settled."""
        self.agent.settled.clear()
        self.seq = fl.publish("q", **(publish or {})).seq
        self.agent.work(fl.Worker("q", handler, **options))
        return [done.result for done in self.agent.settled]

    def step(self, message, name, value=None):
        return message.step(name, lambda: self.ran.append(name) or value)

    @property
    def first(self):
        return self.agent.settled[0]


class TestSteps(Case):
    def test_steps_survive_a_failure_and_are_matched_by_name(self):
        def handle(message):
            names = "ab" if message.attempt == 1 else "cba"
            message.output = [self.step(message, name, f"{name}{message.attempt}") for name in names]
            message.step("last", lambda: 1 / (message.attempt - 1))

        self.assertEqual(self.work(handle), ["nack", "ack"])
        self.assertEqual((self.ran, self.agent.settled[1].output, self.agent.calls["read"]), (list("abc"), ["c2", "b1", "a1"], 2))

    def test_a_job_without_steps_makes_no_call(self):
        self.assertEqual((self.work(lambda message: message.should_give_way()), self.agent.calls), (["ack"], {}))

    def test_a_reused_id_starts_without_steps(self):
        for _ in range(2):
            self.work(lambda message: self.step(message, "a"), {"id": "same", "dedup": "unfinished"})
        self.assertEqual(self.ran, ["a", "a"])

    def test_a_value_is_json_in_the_first_run_too_and_the_first_one_wins(self):
        def handle(message):
            date = self.step(message, "date", (datetime(2026, 1, 2), {1: None}))
            message.output = [repr(date), message.step("raced", lambda: self.agent.put_step(message.token, "raced", "1") + 1)]

        self.work(handle)
        self.assertEqual(self.first.output, ["['2026-01-02T00:00:00', {'1': None}]", 1])

    def test_a_step_is_stored_before_it_returns_and_lookups_show_it(self):
        def handle(message):
            self.step(message, "a/b é", [1])
            self.ran += [fl.job("q", message.seq, payload=payload).steps for payload in (False, True)]

        self.work(handle)
        (bare,), (full,) = self.ran[1:]
        self.assertEqual((bare.name, bare.value, full.value, full.at.tzinfo), ("a/b é", None, [1], timezone.utc))
        self.assertEqual(fl.job("q", self.seq).steps, [])

    def test_a_late_step_is_neither_run_nor_stored(self):
        def handle(message):
            with suppress(fl.FairleadError):
                message.step("cut off", lambda: (fl.cancel("q", message.seq), message.revoked.wait(PATIENCE)))
            self.step(message, "late")

        self.work(handle)
        self.work(lambda message: (fl.cancel("q", message.seq), message.revoked.wait(PATIENCE), self.step(message, "revoked")))
        self.work(lambda message: self.ran.append(message) or message.should_give_way())
        self.assertRaisesRegex(RuntimeError, "has ended", self.step, self.ran.pop(), "after the end")
        self.assertEqual(self.ran, [])

    def test_misuse_fails_or_rejects_the_job_even_if_it_is_swallowed(self):
        async def coroutine():
            pass

        cases = [
            ("nack", "'a' is used twice", lambda m: [m.step("a", int), m.sleep("a", 0)]),
            ("nack", "'b' is nested in step 'a'", lambda m: m.step("a", lambda: m.step("b", int))),
            ("nack", "step 'a' cannot be written as JSON", lambda m: m.step("a", object)),
            ("nack", "step 'a' cannot be written as JSON.*base64", lambda m: m.step("a", lambda: {"pdf": [b"%PDF"]})),
            ("nack", "'a' returned an awaitable", lambda m: m.step("a", coroutine)),
            ("nack", "'a' got int, not a function", lambda m: m.step("a", 1)),
            ("nack", "name of a step is ''", lambda m: m.step("", int)),
            ("nack", "name of a step is 1", lambda m: m.step(1, int)),
            ("nack", "stored step that is no sleep", lambda m: [self.agent.put_step(m.token, "a", "1"), m.sleep("a", 1)]),
            ("reject", "has 130 bytes", lambda m: m.step("é" * 65, int)),
            ("reject", "step 'a' has 262145 bytes", lambda m: m.step("a", lambda: "x" * ((256 << 10) - 1))),
            ("reject", "step '4'.*all its steps", lambda m: [m.step(str(n), lambda: "x" * ((256 << 10) - 2)) for n in range(5)]),
        ]
        self.agent.max_attempts = 1
        for result, reason, misuse in cases:

            def handle(message, misuse=misuse):
                with suppress(BaseException):
                    misuse(message)
                with suppress(BaseException):
                    self.step(message, "further")

            with self.subTest(reason):
                self.assertEqual((self.work(handle), self.ran), ([result], []))
                self.assertRegex(self.first.reason, reason)

    def test_an_invalid_sleep_can_be_caught(self):
        def handle(message):
            self.assertRaisesRegex(ValueError, "'a' is not valid.*not a duration", message.sleep, "a", "soon")
            self.assertRaisesRegex(ValueError, "'a' is not valid.*not a time", message.sleep_until, "a", "2020-01-02T03:04:05")
            self.assertRaisesRegex(ValueError, "'a' would last.*ten years", message.sleep, "a", "3655d")
            self.step(message, "a")

        self.assertEqual((self.work(handle), self.ran), (["ack"], ["a"]))

    def test_a_pause_does_not_hide_an_uncaught_invalid_sleep(self):
        def handle(message):
            try:
                message.sleep("a", "soon")
            finally:
                with suppress(fl.Paused):
                    message.sleep("b", "1d")

        self.agent.max_attempts = 1
        self.assertEqual(self.work(handle), ["nack"])

    def test_an_outage_is_waited_out(self):
        for call in ("read", "put"):
            self.agent.refusals[call] = [(503, "unavailable"), (504, "outcome_unknown")]
        self.assertEqual((self.work(lambda message: self.step(message, "a")), self.ran), (["ack"], ["a"]))

    def test_a_refusal_fails_the_attempt_and_a_failed_read_runs_nothing(self):
        for call, status, code, reason, runs in [
            ("read", 409, "needs_steps", "needs_steps: step 'a'", 1),
            ("put", 429, "queue_full", "queue_full: step 'a'", 2),
        ]:
            self.ran, self.agent.refusals[call] = [], [(status, code)]
            self.assertEqual((self.work(lambda message: self.step(message, "a")), len(self.ran)), (["nack", "ack"], runs))
            self.assertIn(reason, self.first.reason)


class TestPauses(Case):
    def test_a_sleep_snoozes_and_is_no_failure(self):
        @contextmanager
        def middleware(message):
            try:
                yield
            except Exception as failure:
                self.errors.append(failure)
                raise

        def handle(message):
            self.step(message, "before")
            try:
                message.sleep("none", 0)
                message.sleep_until("past", "2020-01-02T03:04:05Z")
                message.sleep("rest", "365d")
            except BaseException:
                with suppress(fl.Paused):
                    self.step(message, "too early")
                if message.data == b"raises":
                    raise ValueError("wrapped") from None
                return
            finally:
                self.ran.append("finally")
            self.step(message, "after")

        for data in ("returns", "raises"):
            self.ran = []
            self.assertEqual(self.work(handle, {"data": data, "cost": 9}, middleware=[middleware]), ["snooze", "ack"])
            self.assertEqual((self.ran, self.errors), (["before", "finally", "finally", "after"], []))
            self.assertEqual((self.first.cost, self.first.reason, self.agent.settled[1].message.attempt), (None, "sleeping in step 'rest'", 1))
            self.assertTrue(0 <= 365 * 86400 - float(self.first.delay[:-1]) < PATIENCE)

    def test_middleware_cannot_swallow_a_pause_and_the_handlers_cost_stands(self):
        def handle(message):
            message.cost = 7
            message.sleep("rest", 60)

        self.assertEqual(self.work(handle, middleware=[lambda _: suppress(BaseException)]), ["snooze", "ack"])
        self.assertEqual(self.first.cost, 7)

    def test_a_pause_waits_for_other_threads_and_their_error_wins(self):
        def handle(message):
            started, paused = threading.Event(), threading.Event()

            def slow():
                started.set()
                if not message.snoozes and message.attempt == 1:
                    paused.wait(PATIENCE)
                self.ran.append("slow")
                return 1 / (message.attempt - int(message.data))

            pool = ThreadPoolExecutor()
            branch = pool.submit(message.step, "slow", slow)
            pool.shutdown(wait=False)
            if not message.snoozes:
                started.wait(PATIENCE)
            try:
                if not message.snoozes and message.attempt == 1:
                    message.step("a", int)
                    message.step("b", int)
            finally:
                paused.set()
            branch.result()

        self.agent.give_way = True
        self.assertEqual((self.work(handle, {"data": "0"}), self.ran), (["snooze", "ack"], ["slow"]))
        self.assertEqual(self.work(handle, {"data": "1"}), ["nack", "ack"])
        self.assertIn("ZeroDivisionError", self.first.reason)

    def test_an_error_that_was_handled_does_not_stop_a_sleep(self):
        def handle(message):
            try:
                message.step("risky", lambda: 1 / 0)
            except ZeroDivisionError:
                message.sleep("rest", 60)

        self.assertEqual(self.work(handle), ["snooze", "ack"])

    def test_a_job_gives_way_only_after_progress_and_before_a_new_step(self):
        self.agent.give_way = True
        self.assertEqual(self.work(lambda message: [self.step(message, name) for name in "abc"]), ["snooze", "snooze", "ack"])
        self.assertEqual((self.ran, self.first.delay, self.first.cost, self.agent.calls["ask"]), (list("abc"), "0.000000s", None, 2))

    def test_the_leader_is_asked_once_a_second_and_only_its_yes_counts(self):
        def handle(message):
            for now in (0, 0.9, 1, 5):
                with mock.patch("fairlead_client.steps.time", mock.Mock(monotonic=lambda now=now: now, time=lambda: 1e12)):
                    self.ran.append(message.should_give_way())

        self.agent.give_way, self.agent.refusals["ask"] = True, [(503, "unavailable")]
        self.assertEqual((self.work(handle), self.ran, self.agent.calls["ask"]), (["ack"], [False, False, True, True], 2))

    def test_a_stopping_worker_pauses_before_its_next_new_step(self):
        stop = threading.Event()

        def handle(message):
            self.agent.put_step(message.token, "stored", "1")
            message.step("running", stop.set)
            self.ran += [message.should_give_way(), message.step("stored", int)]
            self.step(message, "new")

        fl.publish("q")
        fl.run(fl.Worker("q", handle, concurrency=1, helper=False), stop=stop)
        self.assertEqual((self.ran, self.first.result, self.first.delay, self.first.cost), ([True, 1], "snooze", "0.000000s", None))

    def test_only_an_advised_snooze_of_zero_is_a_pause(self):
        snoozes = [fl.Snooze(0), fl.Snooze(1), fl.Snooze(0, scope="key"), fl.Snooze(0)]

        def handle(message):
            if snoozes and (not message.snoozes or message.should_give_way()):
                raise snoozes.pop(0)

        self.agent.give_way = True
        self.work(handle)
        self.assertEqual([done.pause for done in self.agent.settled], ["", "", "", "give_way", ""])

    def test_a_lookup_shows_a_pause(self):
        stop = threading.Event()

        def handle(message):
            stop.set()
            message.progress = 1
            message.sleep("rest", "1h")

        fl.publish("q")
        fl.run(fl.Worker("q", handle, concurrency=1, helper=False), stop=stop)
        (job,) = fl.jobs("q", state="retrying")
        self.assertEqual((job.paused, job.progress, self.first.no_work), ("sleep", 1, True))
        self.assertGreater(job.paused_until, datetime.now(timezone.utc))


class TestAsync(Case):
    def test_functions_may_be_plain_or_async_and_the_shortest_sleep_counts(self):
        async def handle(message):
            message.output = await asyncio.gather(
                message.sleep("long", "2h"), message.sleep("short", "1h"), self.step(message, "plain", 1), message.step("async", lambda: asyncio.sleep(0, 2))
            )

        self.assertEqual(self.work(handle), ["snooze", "snooze", "ack"])
        self.assertEqual((self.first.reason, self.agent.settled[2].output), ("sleeping in step 'short'", [None, None, 1, 2]))
        self.assertEqual((self.ran, self.errors), (["plain"], []))

    def test_a_step_survives_the_task_group_that_a_pause_cancels(self):
        async def handle(message):
            started, cancelled = asyncio.Event(), asyncio.Event()

            async def slow():
                started.set()
                self.assertEqual(self.ran, [], "the stored step runs again")
                await cancelled.wait()
                self.ran.append("slow")

            try:
                async with asyncio.TaskGroup() as group:
                    group.create_task(message.step("slow", slow))
                    if not message.snoozes:
                        await started.wait()
                    await message.step("a", int)
                    group.create_task(message.step("b", int))
            finally:
                cancelled.set()

        self.agent.give_way = True
        self.assertEqual((self.work(handle), self.ran, self.errors), (["snooze", "ack"], ["slow"], []))

    def test_a_cancelled_sleep_does_not_pause(self):
        async def handle(message):
            limit = asyncio.create_task(message.sleep("limit", "1d"))
            await self.step(message, "call")
            limit.cancel()
            await asyncio.wait([limit])
            await self.step(message, "next")

        self.assertEqual((self.work(handle), self.ran, self.errors), (["ack"], ["call", "next"], []))

    def test_a_cancellation_reaches_the_step(self):
        async def handle(message):
            started = asyncio.Event()

            async def hang():
                started.set()
                try:
                    await asyncio.sleep(3600)
                finally:
                    self.ran.append("cancelled")

            branch = asyncio.create_task(message.step("hang", hang))
            await started.wait()
            branch.cancel()
            await asyncio.wait([branch])
            self.ran.append("after")

        self.assertEqual((self.work(handle), self.ran, self.agent.calls["put"]), (["ack"], ["cancelled", "after"], 0))

    def test_a_time_limit_ends_a_step_that_the_handler_has_left(self):
        async def handle(message):
            await asyncio.gather(message.step("hang", lambda: asyncio.sleep(3600)), message.sleep("rest", 60))

        self.assertEqual(self.work(handle, {"timeout": 0.2}), ["nack", "nack"])

    def test_mistakes_fail_the_attempt(self):
        async def forgets(message):
            message.sleep("rest", 60).close()  # close() avoids Python's warning

        async def nests(message):
            await message.step("outer", lambda: asyncio.gather(message.step("inner", int)))

        async def passes_a_coroutine(message):
            await message.step("a", asyncio.sleep(0))

        async def exits(message):
            await message.step("a", sys.exit)

        for handle, reason in ((forgets, "never awaited"), (nests, "nested"), (passes_a_coroutine, "write lambda:"), (exits, "SystemExit")):
            self.assertEqual(self.work(handle), ["nack", "nack"])
            self.assertIn(reason, self.first.reason)


class TestRaces(Case):
    def test_steps_beside_an_open_wait_do_not_each_read_the_list(self):
        asked, ask, got = threading.Event(), self.agent.wait_for_signal, []
        self.agent.wait_for_signal = lambda *given: asked.set() or ask(*given)

        def handle(message):
            with ThreadPoolExecutor() as pool:
                cancelled = pool.submit(message.wait_for, "cancel", 3600)
                message.step("0", lambda: asked.wait(PATIENCE))
                for page in range(1, 59):
                    self.step(message, str(page))
                message.step("last", lambda: fl.signal("q", "cancel", "cancelled", seq=message.seq).seq)
                got.extend([self.agent.calls["read"], cancelled.result()])

        # The run reads at its start, after each of the first ten steps, and once the signal has come.
        self.assertEqual((self.work(handle), got), (["ack"], [12, "cancelled"]))


class TestWithoutAgent(unittest.TestCase):
    def test_a_message_resumes_from_a_dictionary(self):
        def handle(message):
            first = message.step("a", lambda: message.attempt)
            message.sleep("rest", "1h")
            return first, message.step("b", lambda: message.attempt)

        steps = {}
        self.assertRaises(fl.Paused, handle, message(steps=steps, give_way=True))
        self.assertEqual((list(steps), handle(message(steps=steps, attempt=2))), (["a", "rest"], (1, 2)))

    def test_an_async_message(self):
        async def handle():
            made = async_message(steps={"a": 1})
            return await made.step("a", int), await made.should_give_way()

        self.assertEqual(asyncio.run(handle()), (1, False))

    def test_the_number_of_steps_is_limited(self):
        made = message(steps=dict.fromkeys(map(str, range(999))))
        made.step("last", int)
        self.assertRaisesRegex(fl.Reject, "'one more'.*1001 steps", made.step, "one more", int)


class TestEstimates(Case):
    def test_only_a_lookup_of_one_job_has_them(self):
        for key, priority in (("a", "low"), ("b", "low"), ("c", "high")):
            fl.publish("q", key=key, priority=priority)
        found = fl.wait("q", 2, timeout=0)
        self.assertEqual((found.ahead, found.place, found.expected_at.tzinfo, found.at_least), (0, 2, timezone.utc, False))
        self.assertEqual({(job.place, job.expected_at) for job in fl.jobs("q")}, {(None, None)})
