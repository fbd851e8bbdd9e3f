"""Tasks that wait for a commit: what is refused inside the transaction, and what a refusal after it costs."""

import json
import signal
import tempfile
from contextlib import contextmanager, suppress
from datetime import timedelta
from functools import partial
from types import SimpleNamespace
from unittest import mock

from harness import QUEUE, Case, backend
from asgiref.sync import async_to_sync
from django.db import connection, connections, transaction
from django.tasks.signals import task_enqueued
from django.test import TestCase, override_settings
from django.utils import timezone
from shop import tasks

from fairlead_client import FairleadError, jobs, publish
from fairlead_client.connection import Connection
from fairlead_client.outages import Running, on_behalf_of
from fairlead_client.testing import FakeAgent

mail = tasks.echo.using(queue_name="shop.mail")
SMALL = "limits: {max_messages: 10, max_payload: 4KiB}"


def later():
    return mail.using(run_after=timezone.now() + timedelta(hours=1))


@contextmanager
def undone():
    with transaction.atomic():
        yield
        transaction.set_rollback(True)


@contextmanager
def requests(before=lambda path: None):
    """Yield the paths and headers of the calls to the agent. ``before`` may raise in its place."""
    call, seen = Connection.call, []

    def spy(self, method, path, body=b"", headers={}):  # noqa: B006
        seen.append((path, headers))
        before(path)
        return call(self, method, path, body, headers)

    with mock.patch.object(Connection, "call", spy):
        yield seen


class CommitCase(Case):
    def setUp(self):
        super().setUp()
        self.hooks = []
        connection.cursor().execute("create table orders (number)")
        self.addCleanup(connection.cursor().execute, "drop table orders")

    def order(self):
        connection.cursor().execute("insert into orders values (17)")

    def orders(self):
        return connection.cursor().execute("select count(*) from orders").fetchone()[0]

    def hook(self, name, **options):
        transaction.on_commit(partial(self.hooks.append, name), **options)

    def stored(self, queue="default"):
        return [json.loads(found.data)["args"][0] for found in jobs(queue, payload=True)]

    def fill(self, count=10):
        for _ in range(count):
            publish("shop-mail", {"args": ["filler"]})

    def refused(self, code):
        return self.assertRaisesRegex(FairleadError, f"^{code}")

    def accepted(self, enqueue, most=30):
        """Enqueue until a task is refused, and return how many were accepted."""
        for count in range(most):
            try:
                enqueue(count)
            except FairleadError as error:
                self.assertEqual(error.code, "queue_full")
                return count
        return most

    @contextmanager
    def losses(self):
        """Yield a list that receives the id and the fate of each task that the block logs."""
        found = []
        with self.assertLogs("fairlead_client", "ERROR") as logs:
            yield found
        for record in logs.records:
            result, text = record.task_result, record.getMessage()
            self.assertIn(f"id={result.id} path={result.task.module_path}", text)
            found.append((result.id, "may be lost" if "may be lost" in text else "is lost"))


class TestCheck(CommitCase):
    """A task that would be refused raises inside its transaction."""

    def rolls_back(self, code, enqueue):
        with self.refused(code), transaction.atomic():
            self.order()
            tasks.echo.enqueue("receipt")
            enqueue()
        self.assertEqual((self.orders(), self.stored()), (0, []))

    def test_a_full_queue_a_large_argument_and_a_bad_option(self):
        self.agent(mail=SMALL)
        self.rolls_back("payload_too_large", partial(mail.enqueue, "x" * 5000))
        self.rolls_back("payload_too_large", partial(async_to_sync(mail.aenqueue), "x" * 5000))
        self.rolls_back("bad_request", mail.using(run_after=timezone.now() + timedelta(days=4000)).enqueue)
        self.fill()
        self.rolls_back("queue_full", mail.enqueue)

    def test_an_absent_nats(self):
        store = self.enterContext(tempfile.TemporaryDirectory())
        nats = self.spawn(["fairlead", "nats-server", "-js", "-sd", store, "-a", "127.0.0.1", "-p", "-1"], "nats.log")
        self.until(lambda: "Server is ready" in self.text("nats.log"), "NATS is ready")
        address = self.text("nats.log").split("client connections on ")[1].split()[0]
        with mock.patch.dict("os.environ", FAIRLEAD_ALLOW_UNSYNCED="1"):
            self.agent(nats=f"url: 'nats://{address}'")
        nats.send_signal(signal.SIGKILL)
        nats.wait()
        with override_settings(TASKS=backend(enqueue_timeout=0)), self.refused("broker_unavailable"), transaction.atomic():
            self.order()
            tasks.echo.enqueue("receipt")
        self.assertEqual(self.orders(), 0)

    def test_the_earlier_tasks_of_all_tenants_and_backends_count(self):
        self.agent(mail=SMALL)
        both = {**backend(tenant="shop.tenant_of"), "written": backend(on_commit=True)["default"]}
        with override_settings(TASKS=both), transaction.atomic():
            mail.using(backend="written").enqueue("unchecked")
            tasks.echo.enqueue("another queue")
            later().enqueue("another stream")
            self.assertEqual(self.accepted(lambda number: mail.enqueue(number, account=number % 3)), 9)
        self.assertCountEqual(self.stored("shop-mail"), ["unchecked", "another stream", *range(9)])

    def test_a_tenants_limit_counts_only_its_own_tasks(self):
        self.agent(mail="fair_share: true, limits: {max_messages_per_key: 3, max_delayed_per_key: 2}")
        with transaction.atomic():
            counts = [self.accepted(partial(task.enqueue, account=name)) for task in (mail, later()) for name in ("acme", "x" * 500)]
        self.assertEqual((counts, len(self.stored("shop-mail"))), ([3, 3, 2, 2], 10))

    def test_a_tenants_limit_counts_each_priority_separately(self):
        self.agent(mail="priority_levels: 3, fair_share: true, limits: {max_messages_per_key: 3}")
        with transaction.atomic():
            counts = [self.accepted(partial(mail.using(priority=priority).enqueue, account="acme")) for priority in (0, 100)]
        self.assertEqual((counts, len(self.stored("shop-mail"))), ([3, 3], 6))

    def test_the_bytes_of_earlier_tasks_count(self):
        self.agent(mail="limits: {max_bytes: 1MiB, max_payload: 512KiB}")
        with transaction.atomic():
            count = self.accepted(lambda number: mail.enqueue("x" * 300_000, account=number % 2))
        self.assertEqual((count, len(self.stored("shop-mail"))), (3, 3))

    def test_tasks_that_are_rolled_back_or_stored_count_no_more(self):
        self.agent(mail=SMALL)
        with undone():
            self.assertEqual(self.accepted(mail.enqueue), 10)
        with transaction.atomic():
            mail.enqueue("first")
        with transaction.atomic():
            with transaction.atomic():
                mail.enqueue("released")
                with undone(), transaction.atomic():
                    self.assertEqual(self.accepted(mail.enqueue), 8)
            for number in range(20):  # these take the places of those tasks in Django's list
                self.hook(number)
            self.assertEqual(self.accepted(mail.enqueue), 8)
        self.assertEqual(self.stored("shop-mail"), ["first", "released", *range(8)])

    def test_the_check_has_the_headers_of_the_publish(self):
        self.agent()
        settings = backend(tenant="shop.tenant_of", lock=lambda *_: "report")
        with override_settings(TASKS=settings), on_behalf_of(Running("token")), requests() as seen, transaction.atomic():
            later().using(priority=100).enqueue(account="acme")
        [check], [sent] = ([headers for path, headers in seen if call in path] for call in ("/check", "/messages"))
        self.assertEqual((check, check["Fairlead-Delivery"], check["Fairlead-Priority"]), (sent, "token", "0"))

    def test_an_agent_without_the_check_still_knows_its_queues(self):
        def lack_the_call(path):
            if "/check" in path:
                raise FairleadError("not_found", "no such call", status=404)

        self.agent(mail=None)
        with requests(lack_the_call):
            self.rolls_back("unknown_queue.*name: shop-mail", mail.enqueue)
            with transaction.atomic():
                tasks.echo.enqueue("kept")
        self.assertEqual(self.stored(), ["kept"])

    def test_the_fake_agent_checks_and_stores_once(self):
        with FakeAgent() as agent:
            with transaction.atomic():
                result = tasks.echo.enqueue("kept")
                self.assertEqual(list(agent.waiting), [])
            self.assertEqual([message.id for message in agent.waiting], [result.id])


class TestAfterTheCommit(CommitCase):
    """A task that is refused after its commit costs only itself."""

    def setUp(self):
        super().setUp()
        self.agent(mail=SMALL)

    def test_the_other_tasks_and_hooks_run_and_the_error_is_raised_last(self):
        with self.losses() as losses, self.refused("queue_full"), transaction.atomic():
            self.order()
            self.hook("earlier")
            lost = [mail.enqueue(1), mail.enqueue(2)]
            with undone():
                mail.enqueue("rolled back")
            tasks.echo.enqueue("receipt")
            self.hook("later")
            self.hook("robust", robust=True)
            transaction.on_commit(partial(self.hook, "from a hook"))
            self.fill()  # after the checks
        self.assertEqual((self.orders(), self.stored(), self.hooks), (1, ["receipt"], ["earlier", "later", "robust", "from a hook"]))
        self.assertEqual((losses, lost[0].enqueued_at), ([(result.id, "is lost") for result in lost], None))
        with transaction.atomic():  # the error is raised only once
            tasks.echo.enqueue("next")

    def test_the_option_on_commit_checks_nothing_and_names_its_database(self):
        connections.settings["other"] = connections.settings["default"]
        self.addCleanup(connections.settings.pop, "other")
        with override_settings(TASKS=backend(on_commit="other")), self.losses() as losses, self.refused("payload_too_large"):
            with requests() as seen, transaction.atomic("other"):
                with transaction.atomic():
                    lost = mail.enqueue("x" * 5000)
                    tasks.echo.enqueue("receipt")
                self.hook("later", using="other")
                self.assertEqual(seen, [])
        self.assertEqual((self.stored(), self.hooks, losses), (["receipt"], ["later"], [(lost.id, "is lost")]))

    def test_tasks_are_stored_and_logged_although_a_hook_raises(self):
        with self.losses() as losses, self.assertRaises(ZeroDivisionError), transaction.atomic():
            tasks.echo.enqueue("earlier")
            transaction.on_commit(lambda: 1 / 0)
            self.hook("Django drops this one")
            lost = mail.enqueue(1)
            tasks.echo.enqueue("later")
            self.fill()
        self.assertEqual((self.stored(), self.hooks, losses), (["earlier", "later"], [], [(lost.id, "is lost")]))

    def test_a_broken_receiver_loses_nothing(self):
        def receiver(**_):
            raise RuntimeError

        task_enqueued.connect(receiver)
        self.addCleanup(task_enqueued.disconnect, receiver)
        with self.assertNoLogs("fairlead_client"), self.assertRaises(RuntimeError), transaction.atomic():
            tasks.echo.enqueue(1)
            tasks.echo.enqueue(2)
            self.hook("later")
        self.assertEqual((self.stored(), self.hooks), ([1, 2], ["later"]))

    def test_a_transaction_in_a_hook_is_a_commit_of_its_own(self):
        def inner():
            with self.refused("queue_full"), transaction.atomic():
                mail.enqueue(1)
                tasks.echo.enqueue("inner")
                self.fill()

        with self.losses() as losses, transaction.atomic():
            transaction.on_commit(inner)
            tasks.echo.enqueue("outer")
        self.assertEqual((self.stored(), len(losses)), (["inner", "outer"], 1))

    def commit_in_an_outage(self, error, seconds, failures=1000):
        """Commit three tasks while each publish takes this long to fail. Return the virtual time that it took, and the tasks' fates."""
        clock = SimpleNamespace(now=0.0, failures=failures)

        def sleep(length):
            clock.now += length

        def fail(path):
            if path.endswith("/messages") and clock.failures:
                clock.failures -= 1
                sleep(seconds)
                raise error

        with mock.patch("time.monotonic", lambda: clock.now), mock.patch("time.sleep", sleep), requests(fail), self.losses() as losses:
            with self.refused(error.code), transaction.atomic():
                for task in (tasks.echo, mail, tasks.echo):
                    task.enqueue("outage")
                self.hook("later")
        return round(clock.now), [fate for _, fate in losses]

    def test_an_absent_nats_costs_one_timeout(self):
        absent, silent = FairleadError("broker_unavailable", "", status=503), FairleadError("outcome_unknown", "", status=504)
        self.assertEqual(self.commit_in_an_outage(absent, 0), (5, ["may be lost"] * 3))
        self.assertEqual(self.commit_in_an_outage(silent, 6), (6, ["may be lost"] * 3))
        self.assertEqual(self.hooks, ["later"] * 2)

    def test_later_tasks_are_still_tried_if_that_takes_no_time(self):
        self.assertEqual(self.commit_in_an_outage(FairleadError("no_agent", ""), 0.45, failures=10), (5, ["may be lost"]))
        self.assertEqual(self.stored() + self.stored("shop-mail"), ["outage"] * 2)

    def test_a_slow_refusal_is_no_outage(self):
        full = FairleadError("broker_unavailable", "", status=503, reason="store_full")
        for error in (full, FairleadError("queue_full", "", status=429)):
            self.assertEqual(self.commit_in_an_outage(error, 6, failures=1), (6, ["is lost"]))


class TestUnchanged(CommitCase):
    """Programs that a check, or an error that waits, could break."""

    def setUp(self):
        super().setUp()
        self.agent(mail=SMALL)
        self.fill()

    def test_the_apps_own_hook_gets_its_refusal_at_once(self):
        def send():
            with suppress(FairleadError):
                mail.enqueue()
                self.hooks.append("not refused")

        for options in ({}, {"on_commit": True}):
            with override_settings(TASKS=backend(**options)), self.assertNoLogs("fairlead_client"), transaction.atomic():
                tasks.echo.enqueue(1)
                transaction.on_commit(send)
        self.assertEqual((self.stored(), self.hooks), ([1, 1], []))

    def test_tasks_and_hooks_keep_their_order(self):
        with transaction.atomic():
            tasks.echo.enqueue(1)
            transaction.on_commit(lambda: self.hooks.append(self.stored()))
            tasks.echo.enqueue(2)
        self.assertEqual((self.hooks, self.stored()), ([[1]], [1, 2]))

    def test_a_test_case_captures_one_callback_for_each_task(self):
        self.addCleanup(TestCase._rollback_atomics, TestCase._enter_atomics())
        with override_settings(TASKS=backend(on_commit=True)):
            with TestCase.captureOnCommitCallbacks(execute=True) as callbacks:
                tasks.echo.enqueue(1)
                tasks.echo.enqueue(2)
            self.assertEqual((len(callbacks), self.stored()), (2, [1, 2]))
            with self.refused("queue_full"), TestCase.captureOnCommitCallbacks(execute=True):
                mail.enqueue()

    def test_a_test_may_replace_on_commit(self):
        with mock.patch("django.db.transaction.on_commit", lambda hook: hook()), transaction.atomic():
            tasks.echo.enqueue(1)
            tasks.echo.enqueue(2)
            self.assertEqual(self.stored(), [1, 2])

    def test_a_short_outage_after_the_commit_loses_nothing(self):
        errors = [FairleadError("no_agent", ""), FairleadError("outcome_unknown", ""), None] * 2

        def fail(path):
            if path.endswith("/messages") and (error := errors.pop(0)):
                raise error

        with override_settings(TASKS=backend(enqueue_timeout=120)), requests(fail), transaction.atomic():
            tasks.echo.enqueue(1)
            tasks.echo.enqueue(2)
        self.assertEqual(self.stored(), [1, 2])


class TestOtherQueues(CommitCase):
    def test_a_ring_and_a_compressing_queue_take_what_they_would_store(self):
        self.agent(default=f"{QUEUE}, compress: gzip, limits: {{max_bytes: 1MiB}}", mail="limits: {max_messages: 10, overflow: ring}")
        with transaction.atomic():
            self.assertEqual([self.accepted(mail.enqueue, 15), self.accepted(lambda _: tasks.echo.enqueue("x" * 300_000), 15)], [15, 15])
        self.assertEqual((len(self.stored("shop-mail")), len(list(jobs("default")))), (10, 15))
