"""The option outbox of the backend for Django's Tasks."""

import json
from datetime import timedelta
from functools import partial
from unittest import mock

from harness import NO_AGENT, Case, manage, repeat_rows, rows, sql, undone
from asgiref.sync import async_to_sync
from django.core.exceptions import ImproperlyConfigured
from django.db import DatabaseError, transaction
from django.tasks import default_task_backend
from django.tasks.exceptions import TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from django.test import TestCase, override_settings
from django.utils import timezone
from shop.tasks import echo, parent

from fairlead_client import FairleadError


def tasks(**options):
    return {"default": {"BACKEND": "fairlead_client.django.Backend", "QUEUES": [], "OPTIONS": {"tenant": "shop.tenant_of", **options}}}


class TestTasks(Case):
    def enqueue(self, value=None, lock=None, **using):
        return echo.using(**using).enqueue(value, account=self.account, lock=lock)

    def values(self):
        return [json.loads(job.data)["args"][0] for job in self.relayed()]

    def test_only_a_commit_makes_jobs(self):
        with undone():
            self.enqueue("rolled back")
        with transaction.atomic():
            self.enqueue("first")
            with undone():
                self.enqueue("savepoint")
            async_to_sync(echo.aenqueue)("async", account=self.account)
            self.assertEqual((len(rows()), self.stored()), (2, []))  # on_commit is set too
        self.assertEqual(self.values(), ["first", "async"])

    def test_a_transaction_that_is_marked_for_rollback_gets_no_row_and_no_error(self):
        with transaction.atomic():
            transaction.set_rollback(True)
            self.assertIsNone(self.enqueue().enqueued_at)
        self.assertEqual(self.values(), [])

    def test_a_failed_insert_marks_the_transaction(self):
        confirmed = []
        with transaction.atomic():
            transaction.on_commit(lambda: confirmed.append("order"))
            sql("set transaction read only")
            self.assertRaises(DatabaseError, self.enqueue)
        self.assertEqual(confirmed, [])

    def test_by_default_a_task_waits_for_the_transaction_of_the_default_database(self):
        with override_settings(TASKS=tasks(outbox="same")):
            with undone():
                self.enqueue("rolled back")
            with transaction.atomic():
                self.enqueue("committed")
                self.assertEqual(self.values(), [])
            with transaction.atomic("same"):
                self.enqueue("rolled back with its row")
                transaction.set_rollback(True, "same")
        self.assertEqual(self.values(), ["committed"])

    def test_two_written_aliases_must_agree(self):
        for on_commit in ("other", "same"):
            with override_settings(TASKS=tasks(outbox=True, on_commit=on_commit)):
                self.assertRaisesRegex(ImproperlyConfigured, f"on_commit.*'{on_commit}'.*outbox.*'default'", self.enqueue)
        for on_commit in ("default", False):
            with override_settings(TASKS=tasks(outbox=True, on_commit=on_commit)):
                self.enqueue(on_commit)
        self.assertEqual(self.values(), ["default", False])

    def test_a_transaction_without_atomic_counts(self):
        transaction.set_autocommit(False)
        self.addCleanup(transaction.set_autocommit, True)
        self.enqueue("rolled back")
        transaction.rollback()
        self.enqueue("committed")
        transaction.commit()
        self.addCleanup(transaction.rollback)
        self.assertEqual(self.values(), ["committed"])

    def test_without_a_transaction_of_that_database_a_task_is_published(self):
        with mock.patch.object(default_task_backend.config.outbox, "insert") as insert:
            self.enqueue()
            with transaction.atomic("other"):
                self.enqueue()
            with transaction.atomic():
                transaction.on_commit(self.enqueue)
        self.assertEqual((insert.call_count, len(self.stored())), (0, 3))

    def test_the_transaction_of_a_test_case_does_not_count(self):
        atomics = TestCase._enter_atomics()
        self.addCleanup(TestCase._rollback_atomics, atomics)
        self.enqueue()
        self.assertEqual(rows(), [])
        with transaction.atomic():
            self.enqueue()
        self.assertEqual(len(rows()), 1)

    def test_a_row_gives_the_job_of_a_direct_publish(self):
        priorities = (100, 51, 50, 1, 0, -1, -50, -51, -100)
        for queue, levels in (("unserved", [0, 0, 1, 1, 2, 3, 3, 4, 4]), ("mail", [0] * 9)):
            enqueues = [partial(self.enqueue, lock="doc", priority=priority, queue_name=queue) for priority in priorities]
            for enqueue in enqueues:
                enqueue()
            with transaction.atomic():
                for enqueue in enqueues:
                    enqueue()
            found = [(job.priority, job.kind, job.lock, job.lock_limit, job.content_type) for job in self.relayed(queue)]
            self.assertEqual(found, [(level, "shop.tasks.echo", "doc", 2, "application/json") for level in levels] * 2)

    def test_a_new_process_needs_no_agent(self):
        enqueue = f"with atomic(): echo.using(priority=100).enqueue('x', account={self.account!r})"
        script = f"from django.db.transaction import atomic\nfrom shop.tasks import echo\n{enqueue}"
        self.assertEqual(manage("shell", "-v0", "-c", script, socket=NO_AGENT), (0, ""))
        self.assertEqual([job.priority for job in self.relayed()], [0])

    def test_a_repeated_row_makes_one_job(self):
        with transaction.atomic():
            results = [self.enqueue(), self.enqueue(run_after=timezone.now() + timedelta(hours=1))]
            repeat_rows()
        self.assertEqual([(job.id, job.state) for job in self.relayed()], [(results[0].id, "waiting"), (results[1].id, "delayed")])

    def test_an_invalid_task_leaves_the_transaction_usable(self):
        with transaction.atomic():
            self.assertRaisesRegex(FairleadError, "within ten years", self.enqueue, run_after=timezone.now() + timedelta(days=4000))
            self.enqueue("valid")
        self.assertEqual(self.values(), ["valid"])

    def test_rows_go_to_one_table_whatever_the_search_path_is(self):
        with transaction.atomic():
            sql("create schema acme; create table acme.outbox (like outbox including all); set local search_path to acme")
            self.enqueue("x")
            sql("drop schema acme cascade")
        self.assertEqual(self.values(), ["x"])

    def test_a_result_is_ready_while_it_is_a_row(self):
        announced = []

        def receiver(task_result, **_):
            announced.append(task_result)

        task_enqueued.connect(receiver)
        self.addCleanup(task_enqueued.disconnect, receiver)
        with undone():
            result = self.enqueue("x")
            found = echo.get_result(result.id)
            self.assertEqual((found.status, found.args, found.enqueued_at, announced), ("READY", ["x"], result.enqueued_at, [result]))
        self.assertRaises(TaskResultDoesNotExist, result.refresh)

    def test_a_worker_gets_the_arguments_and_passes_a_plan_on_where_it_is_defined(self):
        self.spawn("django", "fairlead_worker", "--queue", "default", "-v0")
        value = {"z": "\0é'\\%s", "a": 1e16}
        with transaction.atomic():
            result = self.enqueue(value, queue_name="default")
            parent.enqueue(account=self.account, plan="premium")
        self.until(lambda: result.refresh() or result.is_finished, "the task ends")
        self.assertEqual(repr(result.return_value), repr(value))
        self.until(lambda: self.stored("mail") and self.stored(), "both children are stored")
        self.assertEqual(self.plan("unserved"), "premium")

    def test_a_named_plan_is_not_optional(self):
        with undone():
            echo.enqueue(account=(self.account, 2), plan="gold")
            (row,) = rows()
        self.assertEqual((row["plan"], row["weight"], row.keys() & {"plan_optional", "priority_scale"}), ("gold", "2", set()))
