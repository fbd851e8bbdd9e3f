"""What a failed attempt leaves in the log and in its settlement. clients/conformance has the ways to fail."""

import asyncio
import logging
from contextvars import ContextVar
from dataclasses import dataclass
from unittest import mock

from fairlead_client import Reject, Retry, RetryAfter, Snooze, Worker, define_job, failure_log, publish
from fairlead_client.outcome import settlement
from fairlead_client.testing import message
from test_worker import PATIENCE, Agent, Case

user = ContextVar("user", default="nobody")


class Records(logging.Handler):
    """Keeps each record of the client's log, with the user of its context."""

    def __init__(self, case):
        super().__init__()
        self.all = []
        logging.getLogger("fairlead_client").addHandler(self)
        case.addCleanup(logging.getLogger("fairlead_client").removeHandler, self)

    def emit(self, record):
        record.user = user.get()
        self.all.append(record)

    def texts(self):
        return [record.getMessage() for record in self.all]


class TestReports(Case):
    def test_a_failure_and_a_timeout_are_reported_in_their_context(self):
        def plain(job):
            user.set(job.key)
            if job.key == "fails":
                raise KeyError
            job.revoked.wait(PATIENCE)

        async def coroutine(job):
            user.set(job.key)
            if job.key == "fails":
                raise KeyError
            await asyncio.sleep(PATIENCE)

        for handler in (plain, coroutine):
            agent, records = self.agent(max_attempts=1), Records(self)
            publish("q", key="fails")
            publish("q", key="hangs", timeout=1)
            agent.work(Worker("q", handler))
            self.assertEqual(sorted((one.fairlead_job["key"], one.user, one.levelname) for one in records.all), [
                ("fails", "fails", "ERROR"), ("hangs", "hangs", "ERROR"),
            ])  # fmt: skip

    def test_a_verdict_keeps_its_text_and_gains_its_causes(self):
        records = Records(self)
        for verdict, level in [(Reject("not sent"), "ERROR"), (RetryAfter(1, "not sent"), "WARNING"), (Reject("x" * 4090), "WARNING")]:
            try:
                try:
                    raise ConnectionError("no route")
                except ConnectionError as error:
                    raise verdict from error
            except Exception as raised:
                first, _, rest = settlement(message(), raised)["reason"].partition("\n")
            self.assertEqual((first, records.all[-1].levelname), (str(verdict), level))
            self.assertRegex(rest, "(?s)raise verdict from error.*Caused by ConnectionError: no route" if first == "not sent" else "^$")
        self.assertEqual((settlement(message(), Reject("bad"))["reason"], records.all[-1].levelname), ("bad", "WARNING"))

    def test_a_verdict_inside_except_leaves_its_trace_to_the_log(self):
        records = Records(self)
        for verdict in (Reject("code"), RetryAfter(1, "code")):
            try:
                try:
                    raise ConnectionError("no route")
                except ConnectionError:
                    raise verdict  # noqa: B904
            except Exception as raised:
                reason = settlement(message(attempt=5), raised)["reason"]
            self.assertIn("ConnectionError: no route", logging.Formatter().format(records.all[-1]))
            self.assertEqual((reason, records.all[-1].levelname), ("code", "ERROR"))

    def settle_in_except(self, verdict, chain=lambda verdict, error: None):
        """Return the stored text of a first attempt's verdict, and the level and the whole text of its one line in the log."""
        with self.assertLogs("fairlead_client", "INFO") as logs:
            try:
                try:
                    raise ConnectionError("no route")
                except ConnectionError as error:
                    chain(verdict, error)
                    raise verdict  # noqa: B904
            except Exception as raised:
                reason = settlement(message(), raised)["reason"]
        [record] = logs.records
        return reason, record.levelname, logging.Formatter().format(record)

    def test_the_warning_of_a_retry_has_the_cause_that_its_job_lacks(self):
        def raise_from(verdict, error):
            raise verdict from error

        for arguments in [(RetryAfter(1, "code"),), (RetryAfter(1, "x" * 4090), raise_from), (Reject("x" * 4090), raise_from)]:
            with self.subTest(repr(arguments[0])[:20]):
                self.assertIn("ConnectionError: no route", self.settle_in_except(*arguments)[2])

    def test_a_retry_inside_except_stores_only_its_text_and_is_no_error(self):
        self.assertEqual(self.settle_in_except(RetryAfter(1, "code"))[:2], ("code", "WARNING"))

    def test_a_snooze_and_a_retry_from_none_log_no_trace(self):
        def raise_from_none(verdict, _):
            raise verdict from None

        for arguments, expected in [((Snooze(1, "code"),), "INFO"), ((RetryAfter(1, "code"), raise_from_none), "WARNING")]:
            reason, level, text = self.settle_in_except(*arguments)
            self.assertEqual((reason, level, "Traceback" in text), ("code", expected, False))

    def test_repeats_are_counted_once_a_period(self):
        records, summary = Records(self), failure_log.Summary()
        with mock.patch.object(failure_log, "summary", summary), mock.patch.object(failure_log, "time") as clock, mock.patch("threading.Timer") as timer:

            def fail(kind, cause="unknown_kind", **fields):
                failure_log.report(message(kind=kind, **fields), f"no {kind}", cause=cause)

            def wait():
                delay, ring = timer.call_args.args
                clock.monotonic.return_value += delay
                ring()
                lines, records.all[:] = records.texts(), []
                return clock.monotonic.return_value, [line.partition("> ")[2] or line for line in lines]

            clock.monotonic.return_value = 0
            for _ in range(300):
                fail("a")
            fail("a", attempt=2)
            clock.monotonic.return_value = 10
            fail("b", "invalid_payload", snoozes=1)
            fail("b", "invalid_payload", snoozes=1)
            fail("b", "invalid_payload")
            clock.monotonic.return_value = 0  # when the timer was set
            count = "jobs of test with the kind {0!r} failed again, {1} in all since the last line: no {0}".format
            self.assertEqual(wait(), (60, ["failed: no a"] * 2 + ["failed: no b"] * 2 + [count("a", 299)]))
            fail("a")
            self.assertEqual([wait(), wait(), wait()], [(70, [count("b", 1)]), (120, [count("a", 1)]), (130, [])])
            fail("b", "invalid_payload", snoozes=1)
            fail("a")
            summary.flush()
            self.assertEqual([text[-12:] for text in records.texts()], ["failed: no b", count("a", 1)[-12:]])

    def test_a_job_of_an_unknown_kind_that_may_never_come_back_has_its_own_line(self):
        for fields, lines in [({"max_attempts": 1}, 3), ({"kind": ""}, 3), ({"max_attempts": 1, "snoozes": 1}, 1)]:
            records = Records(self)
            with mock.patch.object(failure_log, "summary", failure_log.Summary()), mock.patch("threading.Timer"):
                for seq in (1, 2, 3):
                    failure_log.report(message(**{"kind": "a", "seq": seq, **fields}), "no a", cause="unknown_kind")
            self.assertEqual(len(records.all), lines, fields)


class Causes(Agent):
    """Keeps the cause of each rejection."""

    causes = ()

    def settle(self, settlement):
        if settlement["result"] == "reject":
            self.causes += (settlement.get("cause"),)
        return super().settle(settlement)


@dataclass
class Refresh:
    deep: bool = False


@dataclass
class Doc:
    text: str


class TestDefinitions(Case):
    def attempts(self, kind, wanted, allowed):
        agent, seen = self.agent(Causes, max_attempts=allowed), []

        def fail(_, job):
            seen.append(f"{job.attempt} of {job.max_attempts}")
            raise KeyError

        definition = define_job("q", kind, input=int, retry=Retry(max_attempts=wanted))
        definition.publish(1)
        agent.work(Worker("q", definition.handle(fail)))
        return seen, agent.causes

    def test_the_last_attempt_is_known_and_counts_as_an_error(self):
        records = Records(self)
        for allowed in (12, 0):
            self.assertEqual(self.attempts("few", 3, allowed), (["1 of 3", "2 of 3", "3 of 3"], ("error",)))
        self.assertEqual(len(records.all), 6)

    def test_more_attempts_than_the_queue_allows_are_a_warning(self):
        records = Records(self)
        self.assertEqual(self.attempts("many", 25, 2), (["1 of 2", "2 of 2"], ()))
        self.assertEqual(sum("'many' asks for 25 attempts, but queue q allows 2" in text for text in records.texts()), 1)

    def test_a_job_without_a_payload(self):
        Records(self)
        agent, got = self.agent(), []
        definitions = [define_job("q", f"k{n}", input=one) for n, one in enumerate([type(None), Refresh, Doc])]
        for definition in definitions:
            publish("q", kind=definition.kind)
        agent.work(Worker("q", [definition.handle(lambda payload, _: got.append(payload)) for definition in definitions], concurrency=1))
        self.assertEqual(got, [None, Refresh()])
        self.assertRegex(agent.settled[-1].reason, "it is empty.*text")

    def test_a_payload_that_is_not_json_is_not_quoted(self):
        agent, records = self.agent(max_attempts=1), Records(self)
        for kind in ("typed", "plain"):
            publish("q", '{"token": sk-secret}', kind=kind)
        agent.work(Worker("q", {"typed": define_job("q", "typed", input=Doc).handle(lambda *_: None), "plain": lambda job: job.json()}))
        texts = [done.reason for done in agent.settled] + list(map(logging.Formatter().format, records.all))
        self.assertEqual([("char 10" in text, "secret" in text) for text in texts], [(True, False)] * 4)
