"""Bad settings, a missing agent and undeclared queues: each error names the cure."""

import json
from datetime import timedelta
from unittest import mock

from harness import Case, backend
from django.core import checks
from django.core.exceptions import ImproperlyConfigured
from django.db import connections, transaction
from django.tasks.exceptions import InvalidTask
from django.test import TestCase, override_settings
from django.utils import timezone
from shop import tasks

from fairlead_client import FairleadError, jobs, publish


def problems(deploy=False):
    found = checks.run_checks(include_deployment_checks=deploy)
    return [(problem.id, f"{problem.msg} {problem.hint}") for problem in found if problem.id.startswith("fairlead.")]


class TestSettings(Case):
    def test_each_bad_option_is_an_error_of_the_checks_and_of_enqueue(self):
        self.assertEqual(problems(), [])
        for options, cure in [
            ({"tenants": "x"}, "no option 'tenants': use tenant, "), ({"tenant": "shop.nobody"}, r"\['tenant'\]: .*nobody"),
            ({"tenant": 3}, r"tenant_of\(name, args, kwargs\)"), ({"tenant": lambda job: 1}, r"tenant_of\(name, args, kwargs\)"),
            ({"socket": "http://agent"}, "unix:///path"), ({"queue_names": ["a"]}, "use a dict"),
            ({"queue_names": {"default": "a.b"}}, "A-Z a-z"), ({"queues": ["default", "q" * 49]}, "give it one in .*queue_names"),
            ({"on_commit": "replica"}, "DATABASES has no 'replica'"), ({"enqueue_timeout": "soon"}, "not a duration"),
            ({"enqueue_timeout": -1}, "0 seconds or more"),
        ]:  # fmt: skip
            with self.subTest(options), override_settings(TASKS=backend(**options)):
                ((check, text),) = problems(deploy=True)
                self.assertEqual(check, "fairlead.E001")
                self.assertRegex(text, cure)
                self.assertRaisesRegex(ImproperlyConfigured, cure, tasks.echo.enqueue)

    def test_all_problems_are_reported_at_once(self):
        with override_settings(TASKS=backend(tenant=3, on_commit=7), INSTALLED_APPS=[]):
            self.assertEqual(sorted(check for check, _ in problems()), ["fairlead.E001", "fairlead.E001", "fairlead.W001"])

    def test_a_key_of_another_backend_is_not_ignored(self):
        with override_settings(TASKS={"default": {**backend()["default"], "ENQUEUE_ON_COMMIT": True}}):
            ((check, text),) = problems()
        self.assertEqual(check, "fairlead.W005")
        self.assertRegex(text, "ENQUEUE_ON_COMMIT.*no effect.*on_commit")

    def test_only_the_deployment_check_asks_the_agent(self):
        self.assertEqual([check for check, _ in problems(deploy=True)], ["fairlead.W002"])
        self.agent(default="priority_levels: 1", mail=None)
        self.assertEqual(problems(), [])
        ((check, text),) = problems(deploy=True)
        self.assertEqual(check, "fairlead.E002")
        self.assertIn("add shop-mail to the queues", text)
        with override_settings(TASKS=backend(tenant="shop.tenant_of", queue_names={"shop.mail": "default"})):
            self.assertEqual(sorted(check for check, _ in problems(deploy=True)), ["fairlead.W003", "fairlead.W004"])

    def test_a_worker_that_cannot_start_says_why(self):
        def refused(cure, *flags, **settings):
            code, said = self.manage("fairlead_worker", *flags, **settings)
            self.assertEqual((code, "Traceback" in said, cure in said), (1, False, True), said)

        refused("fairlead run --dev", "--wait", "0")
        refused("--prefetch -1: use a whole number from 0", "--prefetch", "-1")
        self.agent(mail=None)
        refused("add shop-mail to the queues")
        refused("use one of default, shop.mail", "--queue", "other")
        refused("use 1 or more", "--concurrency", "0")
        refused("use --backend default", "--backend", "other")
        refused("no option 'x'", "--skip-checks", TASKS=backend(x=1))

    def test_a_worker_waits_for_its_sidecar(self):
        self.worker("--wait", "5m")
        self.until(lambda: "no agent answers" in self.text("worker.log"), "it says that it waits")
        self.agent()
        self.assertEqual(self.finished(tasks.echo.enqueue(1)).return_value, 1)


class TestEnqueue(Case):
    def test_without_an_agent(self):
        with override_settings(TASKS=backend(enqueue_timeout=0)):
            self.assertRaisesRegex(FairleadError, "no_agent.*fairlead run --dev", tasks.echo.enqueue)

    def test_what_cannot_run_is_not_stored(self):
        self.agent(mail=None)
        self.assertRaisesRegex(FairleadError, "add shop-mail to the queues", tasks.echo.using(queue_name="shop.mail").enqueue)
        self.assertRaisesRegex(TypeError, "Unsupported type", tasks.echo.enqueue, object())
        self.assertRaisesRegex(TypeError, "tenant callable returned for shop.tasks.echo", tasks.echo.enqueue, account={})
        self.assertRaisesRegex(InvalidTask, "outermost decorator", tasks.renamed.enqueue)
        self.assertRaisesRegex(FairleadError, "year|365", tasks.echo.using(run_after=timezone.now() + timedelta(days=4000)).enqueue)
        self.assertEqual(list(jobs("default")), [])

    def test_a_lost_answer_does_not_store_a_task_twice(self):
        self.agent()
        answers = []

        def lose_the_first_answer(*args, **options):
            answers.append(publish(*args, **options))
            if len(answers) % 2:
                raise FairleadError("outcome_unknown", "the connection ended")

        with override_settings(TASKS=backend(enqueue_timeout=120)), mock.patch("fairlead_client.adapter.queues.publish", lose_the_first_answer):
            results = [tasks.echo.enqueue(), tasks.echo.using(run_after=timezone.now() + timedelta(hours=1)).enqueue()]
        self.assertEqual([answer.duplicate for answer in answers], [False, True] * 2)
        self.assertCountEqual([found.id for found in jobs("default")], [result.id for result in results])

    def test_a_later_refusal_does_not_hide_that_a_task_may_be_stored(self):
        errors = [FairleadError("outcome_unknown", ""), FairleadError("queue_full", "", status=429)]
        with override_settings(TASKS=backend(enqueue_timeout=120)), mock.patch("fairlead_client.adapter.queues.publish", side_effect=errors):
            self.assertRaisesRegex(FairleadError, "outcome_unknown", tasks.echo.enqueue)

    def test_on_commit(self):
        self.agent()
        with override_settings(TASKS=backend(on_commit=True)):
            with transaction.atomic():
                kept = tasks.echo.enqueue("kept")
                with transaction.atomic():
                    tasks.echo.enqueue("rolled back")
                    transaction.set_rollback(True)
                self.assertEqual((list(jobs("default")), kept.enqueued_at), ([], None))
            outside = tasks.echo.enqueue()
        self.assertEqual([found.id for found in jobs("default")], [kept.id, outside.id])
        self.assertIsNotNone(kept.enqueued_at)

    def stored(self):
        return [json.loads(found.data)["args"][0] for found in jobs("default", payload=True)]

    def test_by_default_a_task_waits_for_the_commit(self):
        self.agent()
        with transaction.atomic():
            tasks.echo.enqueue("rolled back")
            transaction.set_rollback(True)
        with transaction.atomic():
            tasks.echo.enqueue("committed")
            self.assertEqual(self.stored(), [])
        self.assertEqual(self.stored(), ["committed"])

    def test_by_default_a_missing_agent_or_queue_raises_inside_the_transaction(self):
        with override_settings(TASKS=backend(enqueue_timeout=0)), transaction.atomic():
            self.assertRaisesRegex(FairleadError, "no_agent", tasks.echo.enqueue)
            self.agent(mail=None)
            self.assertRaisesRegex(FairleadError, "unknown_queue.*name: shop-mail", tasks.echo.using(queue_name="shop.mail").enqueue)
        self.assertEqual(self.stored(), [])

    def test_by_default_a_task_is_sent_at_once_where_no_commit_would_send_it(self):
        self.agent()
        with mock.patch.object(type(connections["default"]), "ensure_connection", side_effect=AssertionError("it has connected")):
            tasks.echo.enqueue("outside")
        atomics = TestCase._enter_atomics()
        with transaction.atomic():
            tasks.echo.enqueue("test case")
        TestCase._rollback_atomics(atomics)
        transaction.set_autocommit(False)
        self.addCleanup(transaction.set_autocommit, True)
        self.addCleanup(transaction.rollback)
        tasks.echo.enqueue("manual")
        with transaction.atomic():
            tasks.echo.enqueue("atomic in manual")
        self.assertEqual(self.stored(), ["outside", "test case", "manual", "atomic in manual"])

    def test_a_written_on_commit_is_followed_as_it_is(self):
        with override_settings(TASKS=backend(on_commit=True)), transaction.atomic():
            tasks.echo.enqueue("needs no agent yet")
            self.agent()
        for value in (False, None):
            with override_settings(TASKS=backend(on_commit=value)), transaction.atomic():
                tasks.echo.enqueue(value)
                transaction.set_rollback(True)
        self.assertEqual(self.stored(), ["needs no agent yet", False, None])
