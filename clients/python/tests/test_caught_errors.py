"""Handlers that catch the error of a step. An error is not stored, so its step runs again in the next run."""

import logging
import unittest
from contextlib import suppress
from functools import partial
from itertools import count
from types import SimpleNamespace
from uuid import uuid4

import fairlead_client as fl
from fairlead_client.skipped_steps import skipped_steps
from fairlead_client.testing import FakeAgent

ALWAYS = 1000  # failures of a step that never succeeds


class CardError(Exception):
    code = "declined"
    response = SimpleNamespace(status=402)


DECLINE_TESTS = {
    "a subclass": lambda error: isinstance(error, CardError),
    "the class": lambda error: type(error) is CardError,
    "a code": lambda error: error.code == "declined",
    "an inner field": lambda error: error.response.status == 402,
}


class Shop:
    """The steps of one job. With ``inside``, ``charge`` catches the error inside its step."""

    def __init__(self, failures, inside=False):
        self.failures, self.inside, self.effects, self.message = dict(failures), inside, [], None

    def act(self, effect):
        if self.failures.get(effect):
            self.failures[effect] -= 1
            raise CardError
        self.effects.append(effect)
        return True

    def step(self, name):
        return self.message.step(name, partial(self.act, name))

    def sleep(self, name="nap"):
        self.message.sleep(name, "1h")

    def charge(self, name="card", caught=lambda _error: True):
        def attempt(call):
            try:
                return call()
            except Exception as error:
                if not caught(error):
                    raise
                return False

        card = partial(self.act, "card")
        return self.message.step(name, partial(attempt, card)) if self.inside else attempt(partial(self.message.step, name, card))

    def charge_or_invoice(self, **options):
        self.charge(**options) or self.step("invoice")


def sleeps(shop, **options):
    shop.charge_or_invoice(**options)
    shop.sleep()
    shop.step("ship")


def waits(shop):
    shop.charge() or shop.message.wait_for("transfer", timeout="1h")
    shop.step("ship")


def ships(shop, crash=False):
    shop.charge_or_invoice()
    if crash and shop.message.attempt == 1:
        raise SystemExit
    shop.step("ship")


def retries(shop):
    for number in count():
        if shop.charge(f"try-{number}"):
            return shop.sleep()
        shop.sleep(f"backoff-{number}")


def reports(shop):
    try:
        shop.step("card")
    except CardError:
        shop.step("report")
        raise


def indexes(shop, snooze=False):
    for page in "page-0", "page-1":
        with suppress(CardError):
            shop.step(page)
    try:
        shop.message.step("index", lambda: [shop.effects.index("page-0"), shop.act("index")])
    except ValueError:
        if snooze:
            raise fl.Snooze(1) from None
        raise


def mails(shop, is_decline):
    shop.charge_or_invoice(caught=is_decline)
    for number in range(6):
        shop.sleep(f"nap-{number}")
        shop.step(f"mail-{number}")
    shop.step("ship")


def rejects(shop, is_decline):
    try:
        shop.step("card")
    except Exception as error:
        if not is_decline(error):
            shop.act("mark")
            shop.step("refund")
            raise fl.Reject("it is no decline") from error
        shop.step("invoice")
    shop.sleep()
    shop.step("ship")


def decides_later(shop, is_decline):
    try:
        shop.step("card")
    except Exception as error:
        failure = error
    shop.step("log")
    shop.sleep()
    shop.step("invoice" if is_decline(failure) else "refund")


class CaughtErrors(unittest.TestCase):
    def setUp(self):
        self.agent = self.enterContext(FakeAgent(max_attempts=5))
        self.warnings = []
        handler = logging.Handler()
        handler.emit = lambda record: "without calling" in record.getMessage() and self.warnings.append(record.getMessage())
        logging.getLogger("fairlead_client").addHandler(handler)
        self.addCleanup(logging.getLogger("fairlead_client").removeHandler, handler)
        skipped_steps.reset()

    def effects(self, program, shop):
        """Run a job of a new kind until it is done. Its wait for a transfer times out."""

        def handler(message):
            shop.message = message
            program(shop)

        self.warnings.clear()
        self.seq = fl.publish("q", kind=str(uuid4())).seq
        self.agent.work(fl.Worker("q", handler))
        if program is waits:
            self.agent.time_out("q", "transfer", seq=self.seq)
            self.agent.work(fl.Worker("q", handler))
        self.assertEqual(fl.job("q", seq=self.seq).state, "done")
        return " ".join(shop.effects)

    def test_an_error_must_be_caught_inside_its_step(self):
        for program, failures, inside, outside, skipped in [
            (sleeps, {"card": 1}, "invoice ship", "invoice card ship", "invoice"),
            (waits, {"card": 1}, "ship", "card ship", None),
            (ships, {"card": 1, "ship": 2}, "invoice ship", "invoice card ship", "invoice"),
            (partial(ships, crash=True), {"card": 1}, "invoice ship", "invoice card ship", "invoice"),
            (retries, {"card": 2}, "card", "card card", "backoff-0"),
            (partial(sleeps, caught=DECLINE_TESTS["a subclass"]), {"card": 1}, "invoice ship", "invoice card ship", "invoice"),
        ]:
            with self.subTest(program):
                self.assertEqual((self.effects(program, Shop(failures, inside=True)), self.warnings), (inside, []))
                self.assertEqual(self.effects(program, Shop(failures)), outside)
                self.assertEqual([f"job {self.seq} " in text and repr(skipped) in text for text in self.warnings], [True] if skipped else [])

    def test_a_step_that_has_failed_runs_again(self):
        for program, failures, want in [
            (Shop.charge_or_invoice, {"card": 2, "invoice": ALWAYS}, "card"),
            (reports, {"card": 1}, "report card"),
            (indexes, {"page-0": 2}, "page-1 page-0 index"),
            (partial(indexes, snooze=True), {"page-0": 2}, "page-1 page-0 index"),
        ]:
            with self.subTest(program):
                self.assertEqual(self.effects(program, Shop(failures)), want)

    def test_every_run_gets_the_error_as_it_is(self):
        mailed = " ".join(f"mail-{number}" for number in range(6))
        for way, is_decline in DECLINE_TESTS.items():
            for program, want in (mails, f"invoice {mailed} ship"), (rejects, "invoice ship"), (decides_later, "log invoice"):
                with self.subTest(way, program=program):
                    self.assertEqual((self.effects(partial(program, is_decline=is_decline), Shop({"card": ALWAYS})), self.warnings), (want, []))

    def test_warnings_are_limited(self):
        async def handler(message):
            await message.step("card" if message.snoozes else f"invoice-{message.key}", list)
            if not message.snoozes:
                raise fl.Snooze(0)

        for keys, want in (["acme"] * 15, 1), (range(15), 10):
            for key in keys:
                fl.publish("q", key=key)
            self.agent.work(fl.Worker("q", handler))
            self.assertEqual(len(self.warnings), want)
