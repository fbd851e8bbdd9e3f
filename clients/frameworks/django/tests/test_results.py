"""get_result in every state."""

import asyncio
from datetime import datetime, timedelta

from harness import QUEUE, Case, backend
from django.tasks import default_task_backend
from django.tasks.exceptions import TaskResultDoesNotExist, TaskResultMismatch
from django.test import override_settings
from django.utils import timezone
from shop import tasks

from fairlead_client import FairleadError, cancel, job, publish


class TestResults(Case):
    def test_from_ready_to_successful(self):
        self.agent()
        task = tasks.gated.using(priority=-7, queue_name="shop.mail")
        result = task.enqueue({"é": (1, None)}, account="acme")

        def check(status, attempts):
            found = tasks.gated.get_result(result.id)
            self.assertEqual((found.status, found.worker_ids, found.errors), (status, ["pod-1"] * attempts, []))
            self.assertEqual((found.task, found.args, found.kwargs), (task, [{"é": [1, None]}], {"account": "acme"}))
            self.assertEqual((found.id, found.backend, found.enqueued_at), (result.id, "default", result.enqueued_at))
            return found

        self.assertEqual(check("READY", 0), result)
        self.assertEqual(job("shop-mail", id=result.id, key="acme").kind, "shop.tasks.gated")
        self.worker()
        self.until(self.notes, "it starts")
        running = check("RUNNING", 1)
        self.assertIsNone(running.finished_at)
        self.open()
        self.finished(result)
        done = check("SUCCESSFUL", 1)
        self.assertEqual((done.return_value, result.return_value), ({"é": [1, None]},) * 2)
        self.assertTrue(done.enqueued_at <= done.started_at == done.last_attempted_at <= done.finished_at, done)
        self.assertEqual(asyncio.run(tasks.gated.aget_result(result.id)), done)
        self.assertIsNone(self.finished(tasks.echo.enqueue(None)).return_value)

    def test_only_a_lookup_of_the_payload_shows_the_arguments(self):
        self.agent()
        self.worker()
        for value in (1, float("nan")):
            result = self.finished(tasks.echo.enqueue(value, password="tulip", account="acme"))
            self.assertEqual(tasks.echo.get_result(result.id).kwargs["password"], "tulip")
            self.assertIn("tulip", str(job("default", id=result.id, key="acme", payload=True).output))
            self.assertNotIn("tulip", str(job("default", id=result.id, key="acme").output))

    def test_nan_and_infinities_come_back(self):
        self.agent()
        self.worker()
        value = {"mean": float("nan"), "range": [float("-inf"), float("inf")]}
        done = tasks.echo.get_result(self.finished(tasks.echo.enqueue(value)).id)
        self.assertEqual((repr(done.return_value), repr(done.args)), (repr(value), repr([value])))

    def test_a_failure_is_a_dead_letter_with_its_exception_even_without_a_history(self):
        self.agent(default="fair_share: true")
        self.worker()
        for how, kind, line in [
            ("value", ValueError, "ValueError: no such order"), ("exit", SystemExit, "SystemExit: 3"),
            ("interrupt", KeyboardInterrupt, "KeyboardInterrupt"), ("unserializable", TypeError, "TypeError: Unsupported type"),
        ]:  # fmt: skip
            with self.subTest(how):
                found = tasks.fail.get_result(self.finished(tasks.fail.enqueue(how)).id)
                self.assertEqual((found.status, found.args, found.attempts, job("default", id=found.id).state), ("FAILED", [how], 1, "dead"))
                (error,) = found.errors
                self.assertEqual(error.exception_class_path, f"{kind.__module__}.{kind.__qualname__}")
                self.assertRegex(error.traceback, rf"(?s)^Traceback \(most recent call last\):\n  File .*\n{line}")
                self.assertIsNotNone(found.finished_at)
                self.assertRaisesRegex(ValueError, "Task failed", lambda found=found: found.return_value)
        self.assertIn("ValueError: no such order", self.text("worker.log"))

    def test_a_long_exception_keeps_its_class_its_frames_and_its_cause(self):
        self.agent()
        self.worker()
        (error,) = self.finished(tasks.fail.enqueue("chained")).errors
        self.assertEqual(error.exception_class_path, "shop.tasks.Outer.Refused")
        self.assertRegex(error.traceback, r"(?s)^Traceback .*, in fail\n.*\nshop.tasks.Outer.Refused: x+\nCaused by ValueError: invalid literal")
        self.assertNotIn("runner.py", error.traceback)

    def test_a_dead_letter_that_is_retried_keeps_its_id(self):
        self.agent()
        worker = self.worker()
        result = self.finished(tasks.fail.enqueue("value"))
        worker.terminate()
        worker.wait()
        self.fairlead("dead", "retry", "default", "--id", result.id)
        result.refresh()
        self.assertEqual((result.status, result.errors), ("READY", []))

    def test_a_delayed_task_is_ready_and_starts_no_sooner(self):
        self.agent()
        self.worker()
        far = tasks.echo.using(run_after=timezone.now() + timedelta(days=30))
        later = far.enqueue("far")
        soon = timezone.now() + timedelta(seconds=2)
        result = tasks.echo.using(run_after=soon).enqueue("soon")
        self.assertGreaterEqual(self.finished(result).started_at, soon)
        self.finished(tasks.echo.using(run_after=timezone.now() - timedelta(days=1)).enqueue("past"))
        found = tasks.echo.get_result(later.id)
        self.assertEqual((found.status, found.task, found.args, self.notes()), ("READY", far, ["far"], ["soon", "past"]))

    def test_a_task_that_backs_off_is_ready_with_its_error(self):
        self.agent(default=QUEUE + ", timeout: 5s, retry: {backoff: [1h]}")
        self.worker()
        result = tasks.outlast.enqueue()
        self.until(lambda: job("default", id=result.id).state == "retrying", "it backs off")
        result.refresh()
        self.assertEqual((result.status, result.attempts, result.errors[0].exception_class), ("READY", 1, FairleadError))
        self.assertIn("timeout", result.errors[0].traceback)
        self.assertEqual(self.signals(result), [("started", "RUNNING")])

    def test_a_withdrawn_task_has_failed(self):
        self.agent(default=QUEUE + ", ttl: 1s")
        mail = tasks.echo.using(queue_name="shop.mail")
        withdrawn = {"expired": tasks.echo.enqueue(1), "cancelled": mail.enqueue(1), "purged": mail.enqueue(1)}
        cancel("shop-mail", id=withdrawn["cancelled"].id)
        self.fairlead("purge", "shop-mail", "--yes")
        for state, result in withdrawn.items():
            with self.subTest(state):
                found = tasks.echo.get_result(self.finished(result).id)
                self.assertEqual((found.status, found.task, found.args), ("FAILED", result.task, []))
                self.assertEqual([error.traceback for error in found.errors], [f"the job was {state}\n"])

    def test_a_withdrawn_job_whose_kind_is_no_task_still_has_a_status(self):
        self.agent()
        for number, kind in enumerate(("", ".tasks.echo", "op.tasks.echo")):
            publish("default", id=f"default-{number}", kind=kind)
            cancel("default", id=f"default-{number}")
            found = default_task_backend.get_result(f"default-{number}")
            self.assertEqual((found.status, found.task.name), ("FAILED", "unknown_task"))

    def test_what_is_too_large_for_the_history(self):
        self.agent(default="history: {max_output: 2KiB}", mail="history: {max_output: 0}")
        self.worker()
        found = tasks.sized.get_result(self.finished(tasks.sized.enqueue(3, "p" * 5000)).id)
        self.assertEqual((found.return_value, found.args), ("xxx", []))
        for task, args in ((tasks.sized, [5000]), (tasks.sized.using(queue_name="shop.mail"), [])):
            found = tasks.sized.get_result(self.finished(task.enqueue(5000)).id)
            self.assertEqual((found.status, found.args), ("SUCCESSFUL", args))
            self.assertRaisesRegex(ValueError, "raise history.max_output", lambda found=found: found.return_value)

    def test_results_that_do_not_exist(self):
        self.agent(default="fair_share: true")
        publish("default", b"[]", id="default-foreign")
        for wrong in ("123", "", None, 17, "default-" + "a" * 22, "nowhere-abc", "../status-a", "default-a\n", "default-foreign"):
            with self.subTest(wrong), self.assertRaises(TaskResultDoesNotExist):
                default_task_backend.get_result(wrong)
        result = tasks.echo.enqueue(1)
        self.assertRaises(TaskResultMismatch, tasks.fail.get_result, result.id)
        self.worker()
        self.until(lambda: self.signals(result)[1:], "it ends")
        with self.assertRaisesRegex(TaskResultDoesNotExist, "history"):
            self.until(result.refresh, "the queue forgets it")

    def test_an_id_fits_django_s_limit_with_the_longest_queue_name(self):
        name = "q" * 48
        self.agent(mail=f"{QUEUE}}}, {{name: {name}")
        with override_settings(TASKS=backend(queues=[])):
            result = tasks.echo.using(queue_name=name).enqueue(1)
            self.assertEqual((len(result.id), tasks.echo.get_result(result.id).args), (63, [1]))

    def test_times_are_local_without_use_tz(self):
        self.agent()
        self.worker(USE_TZ=False, TIME_ZONE="Asia/Tokyo")
        with override_settings(USE_TZ=False, TIME_ZONE="Asia/Tokyo"):
            began = datetime.now()
            result = self.finished(tasks.echo.using(run_after=began).enqueue(1))
            self.assertTrue(began <= result.enqueued_at <= result.finished_at <= datetime.now(), result)
            self.assertEqual(tasks.echo.get_result(result.id).task.run_after, began)
