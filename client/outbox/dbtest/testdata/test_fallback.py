"""A task whose direct publish fails becomes a row. Each test runs for Django's Tasks and for Celery."""

import asyncio
import json
import time
from contextlib import contextmanager
from datetime import timedelta
from unittest import mock

from harness import NO_AGENT, Case, manage, rows, sql
from django.db import connections, transaction
from django.test import TestCase, override_settings
from django.utils import timezone
from shop.celery_tasks import waiting
from shop.tasks import echo

from fairlead_client import FairleadError
from fairlead_client.connection import Connection
from fairlead_client.outages import Running, on_behalf_of

ABSENT = FairleadError("no_agent", "")
UNKNOWN = FairleadError("outcome_unknown", "")
UNAVAILABLE = [
    ABSENT,
    FairleadError("broker_unavailable", "", status=503),
    FairleadError("broker_unavailable", "", status=503, reason="store_full"),
    FairleadError("overloaded", "", status=503),
]


@contextmanager
def failing(*errors, answered=lambda: None):
    """Fail the publishes with these errors, and repeat the last. An unknown outcome reaches the agent."""
    call, errors = Connection.call, list(errors)

    def fail(self, method, path, *args):
        if not path.endswith("/messages"):
            return call(self, method, path, *args)
        error = errors.pop(0) if len(errors) > 1 else errors[0]
        if error is UNKNOWN:
            call(self, method, path, *args)
            answered()
        raise error

    with mock.patch.object(Connection, "call", fail):
        yield


class Fallback:
    def test_a_task_from_on_commit_needs_no_agent(self):
        script = f"""from django.db import transaction
from shop.celery_tasks import waiting
from shop.tasks import echo
send = lambda: {self.source}(account={self.account!r})
with transaction.atomic(): transaction.on_commit(send)
send()
"""
        code, output = manage("shell", "-v0", "-c", script, socket=NO_AGENT)
        self.assertEqual((code, output.count("to the outbox")), (0, 1), output)
        self.assertEqual(len(self.relayed()), 2)

    def test_an_unavailable_agent_gives_a_row(self):
        ids = []
        for error in UNAVAILABLE:
            with failing(error):
                ids.append(self.send().id)
        self.assertEqual([job.id for job in self.relayed()], ids)

    def test_another_refusal_raises(self):
        with failing(FairleadError("queue_full", "", status=429)):
            self.assertRaisesRegex(FairleadError, "queue_full", self.send)
        self.assertEqual(self.relayed(), [])

    def test_an_unknown_outcome_gives_one_job(self):
        with failing(UNKNOWN):
            result = self.send()
        self.assertEqual([job.id for job in self.relayed()], [result.id])

    def test_an_unknown_outcome_gives_one_job_that_is_due_when_it_is_a_row(self):
        at = timezone.now() + timedelta(seconds=0.5)
        with failing(UNKNOWN, answered=lambda: time.sleep(max((at - timezone.now()).total_seconds(), 0))):
            self.send(at)
        self.relayed()
        self.assertEqual(len(self.until(lambda: (found := self.stored()) and all(job.state == "waiting" for job in found) and found, "it is due")), 1)

    def test_a_revoked_task_gets_the_error(self):
        revoked = Running("token")
        revoked.over = True
        with failing(ABSENT), on_behalf_of(revoked):
            self.assertRaisesRegex(FairleadError, "no_agent", self.send)
        self.assertEqual(self.relayed(), [])

    def test_a_row_that_would_not_commit_is_not_written(self):
        atomics = TestCase._enter_atomics()
        self.addCleanup(TestCase._rollback_atomics, atomics)
        with failing(ABSENT):
            self.assertRaisesRegex(FairleadError, "no_agent", self.send)
        self.assertEqual(rows(), [])

    def test_the_agents_error_is_raised_if_the_database_fails_too(self):
        sql("set default_transaction_read_only = on")
        self.addCleanup(sql, "set default_transaction_read_only = off")
        with failing(ABSENT):
            self.assertRaisesRegex(FairleadError, "no_agent", self.send)


class TestTasks(Fallback, Case):
    source = "echo.enqueue"

    def setUp(self):
        super().setUp()
        self.account = f"tasks_{self.account}"
        options = {"outbox": True, "tenant": "shop.tenant_of", "enqueue_timeout": 0.3}
        self.enterContext(override_settings(TASKS={"default": {"BACKEND": "fairlead_client.django.Backend", "QUEUES": [], "OPTIONS": options}}))

    def send(self, at=None):
        return echo.using(run_after=at).enqueue(account=self.account)

    def test_tasks_that_wait_for_another_database_get_no_check_and_cost_one_timeout(self):
        connections.settings["other"] = connections.settings["default"]
        self.addCleanup(connections.settings.pop, "other")
        self.addCleanup(connections["other"].close)
        options = {"outbox": "other", "tenant": "shop.tenant_of"}
        sent, clock = [], mock.patch("fairlead_client.django.patience.time", monotonic=lambda: 6.0 * len(sent))
        check = mock.patch("fairlead_client.adapter.queues.Queues.check_publish", side_effect=UNAVAILABLE[1])
        with override_settings(TASKS={"default": {"BACKEND": "fairlead_client.django.Backend", "QUEUES": [], "OPTIONS": options}}):
            with clock, check, failing(UNKNOWN, answered=lambda: sent.append("slowly")), transaction.atomic():
                ids = [self.send().id for _ in range(3)]
        self.assertEqual(([job.id for job in self.relayed()], sent), (ids, ["slowly"]))


class TestCelery(Fallback, Case):
    source = "waiting.delay"

    def send(self, at=None, **options):
        return waiting.apply_async(kwargs={"account": self.account}, eta=at, retry_policy={"max_retries": 1, "interval_start": 0.01}, **options)

    def test_a_reused_id_runs_each_time(self):
        for _ in range(2):
            with transaction.atomic():
                self.send(task_id="order-7")
            with failing(ABSENT):
                self.send(task_id="order-7")
        self.assertEqual([json.loads(job.data)["headers"]["id"] for job in self.relayed()], ["order-7"] * 4)

    def test_a_group_needs_no_agent(self):
        script = f"from celery import group\nfrom shop.celery_tasks import waiting\ngroup(waiting.s(account={self.account!r}) for _ in range(3)).delay()"
        self.assertEqual(manage("shell", "-v0", "-c", script, socket=NO_AGENT)[0], 0)
        self.assertEqual(len(self.relayed()), 3)

    def test_a_coroutine_gets_a_row(self):
        async def view():
            return self.send()

        with failing(ABSENT):
            result = asyncio.run(view())
        self.assertEqual([job.id for job in self.relayed()], [result.id])

    def test_a_retry_gets_the_error(self):
        waiting.push_request(id="order-8", args=(), kwargs={"account": self.account}, called_directly=False, delivery_info={"routing_key": "unserved"})
        self.addCleanup(waiting.pop_request)
        with failing(ABSENT):
            self.assertRaisesRegex(Exception, "no_agent", waiting.retry, retry=False)
        self.assertEqual(self.relayed(), [])
