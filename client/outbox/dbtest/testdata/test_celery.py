"""The transport option outbox."""

import json
import os
import subprocess
import sys
from unittest import mock

from harness import NO_AGENT, PATIENCE, Case, manage, repeat_rows, rows, undone
from celery import Celery, group
from celery.contrib.django.task import DjangoTask
from django.db import transaction
from shop import app
from shop.celery_tasks import note, parent, replaced, retried, waiting

TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


class TestCelery(Case):
    def send(self, *args, **options):
        return waiting.apply_async(args, {"account": self.account}, **options)

    def worker(self):
        self.spawn("celery", "-A", "shop", "--quiet", "worker", "--pool", "solo", "-Q", "default", "--without-mingle", "--without-gossip")

    def notes(self, count):
        self.until(lambda: len(self.stored("mail")) >= count, f"{count} tasks have run")
        return [json.loads(job.data) for job in self.relayed("mail")]

    def test_only_a_commit_makes_jobs(self):
        with undone():
            self.send()
        with transaction.atomic():
            first = self.send()
            with undone():
                self.send()
            many = group(waiting.s(account=self.account) for _ in range(20)).delay()
            self.assertEqual((len(rows()), self.stored()), (21, []))
        self.assertEqual([job.id for job in self.relayed()], [result.id for result in (first, *many.results)])

    def test_the_option_wins_over_delay_on_commit(self):
        with transaction.atomic():
            waiting.delay_on_commit(account=self.account)
            waiting.apply_async_on_commit(kwargs={"account": self.account})
            self.assertEqual(len(rows()), 2)
        self.assertEqual(len(self.relayed()), 2)
        with transaction.atomic():
            with mock.patch.dict(app.conf.broker_transport_options, outbox=False):
                waiting.delay_on_commit(account=self.account)
            self.assertEqual((rows(), len(self.stored())), ([], 2))
        self.assertEqual(len(self.stored()), 3)

    def test_delay_on_commit_waits_for_the_default_database_beside_another_outbox(self):
        second = Celery(broker="fairlead://", set_as_current=False, broker_transport_options={"outbox": "same"})
        report = second.task(name="report", base=DjangoTask, queue="unserved", shared=False)(waiting.run)
        with undone(), transaction.atomic("same"):
            report.apply_async_on_commit(headers={"tenant": self.account})
        with transaction.atomic():
            with transaction.atomic("same"):
                report.apply_async_on_commit(headers={"tenant": self.account})
            self.assertEqual(self.relayed(), [])
        self.assertEqual(len(self.relayed()), 1)

    def test_a_transaction_that_is_marked_for_rollback_gets_no_row_and_no_error(self):
        with transaction.atomic():
            transaction.set_rollback(True)
            self.send()
            waiting.delay_on_commit(account=self.account)
        self.assertEqual(self.relayed(), [])

    def test_a_repeated_row_makes_one_job(self):
        with transaction.atomic():
            results = [self.send(), self.send(countdown=3600)]
            repeat_rows()
        self.assertEqual([(job.id, job.state) for job in self.relayed()], [(results[0].id, "waiting"), (results[1].id, "delayed")])

    def test_a_row_gives_the_job_of_a_direct_publish(self):
        rabbit = Celery(broker="fairlead://", set_as_current=False, broker_transport_options={"outbox": True, "priority_order": "rabbitmq"})
        headers = {"tenant": self.account, "lock": "doc", "lock_limit": 2, "traceparent": TRACE}

        def send():
            for sender in (app, rabbit):
                for priority in (None, -1, 0, 3, 9, 10**30):
                    sender.send_task("report", queue="unserved", priority=priority, headers=dict(headers))

        send()
        with transaction.atomic():
            send()
        found = [(job.priority, job.kind, job.lock, job.lock_limit, json.loads(job.data)["headers"]["traceparent"]) for job in self.relayed()]
        self.assertEqual(found, [(level, "report", "doc", 2, TRACE) for level in (0, 0, 0, 3, 4, 4, 4, 4, 4, 1, 0, 0)] * 2)

    def test_a_new_process_needs_no_agent(self):
        send = f"with atomic(): waiting.apply_async(kwargs=dict(account={self.account!r}), priority=9)"
        script = f"from django.db.transaction import atomic\nfrom shop.celery_tasks import waiting\n{send}\n"
        self.assertEqual(manage("shell", "-v0", "-c", script, socket=NO_AGENT), (0, ""))
        plain = "waiting.app.producer_pool.acquire().publish({}, routing_key='unserved')"
        code, output = manage("shell", "-v0", "-c", script + plain, socket=NO_AGENT)
        self.assertEqual(code, 1)
        self.assertRegex(output, "no_agent")
        self.assertEqual([job.priority for job in self.relayed()], [4, 4])

    def test_other_messages_are_published_directly(self):
        with undone(), app.producer_or_acquire() as producer:
            producer.publish({"plain": True}, routing_key="unserved", headers={"tenant": self.account})
            app.control.revoke("some-id")
            with app.events.default_dispatcher() as events:
                events.send("task-custom")
            self.assertEqual((rows(), len(self.stored())), ([], 1))

    def test_a_chain_runs(self):
        self.worker()
        with transaction.atomic():
            (note.s("\0é", 1e16, account=self.account) | note.s()).apply_async(countdown=0.2)
        self.assertEqual(repr(self.notes(2)), repr([["\0é", 1e16], ["noted"]]))

    def test_a_retry_and_a_replacement_outlive_their_rollback(self):
        self.worker()
        with transaction.atomic():
            retried.delay(account=self.account)
            replaced.delay(account=self.account)
        self.assertEqual(sorted(self.notes(3)), [["first"], ["retried"], ["second"]])

    def test_an_inherited_plan_applies_where_it_is_defined(self):
        self.worker()
        parent.apply_async(kwargs={"account": self.account}, headers={"tenant_plan": "premium"})
        self.until(lambda: self.stored("mail") and self.stored(), "both children are stored")
        self.assertEqual(self.plan("unserved"), "premium")

    def test_the_option_needs_django_settings(self):
        script = """import celery, fairlead_client.celery
celery.Celery(broker="fairlead://", broker_transport_options={"outbox": True}).send_task("report")"""
        environment = {name: value for name, value in os.environ.items() if name != "DJANGO_SETTINGS_MODULE"}
        done = subprocess.run([sys.executable, "-c", script], env=environment, capture_output=True, text=True, timeout=PATIENCE)
        self.assertRegex(done.stderr, r"broker_transport_options\['outbox'\]: .*settings are not configured")
