"""Which task runs when, and what happens around it."""

import asyncio
import json

from harness import QUEUE, Case, backend
from django.tasks.signals import task_enqueued
from shop import tasks

from fairlead_client import ANY_TENANT, RetryAfter, cancel, job, jobs, publish
from fairlead_client.connection import shared
from fairlead_client.django import Backend, acting_for

STANDBY = "capsules: [{name: main, queues: [shop-mail], consumer_priority: 10}, {name: standby, queues: [shop-mail], consumer_priority: 1}]\n"


class TestOrder(Case):
    def ran(self, count):
        return self.until(lambda: len(self.notes()) == count and self.notes(), f"{count} tasks have run")

    def test_a_task_reads_a_fence_that_rises_with_the_next_worker(self):
        self.agent(default="single_active_consumer: true, history: 1h")
        fences = []
        for _ in range(2):
            worker = self.worker("--queue", "default")
            fences.append(self.finished(tasks.fenced.enqueue()).return_value)
            worker.terminate()
            worker.wait()
        self.assertTrue(0 < fences[0] < fences[1], fences)

    def test_higher_priorities_first(self):
        self.agent()
        results = [tasks.echo.using(priority=priority).enqueue(priority) for priority in (-100, -51, -50, -1, 0, 1, 50, 51, 100)]
        self.assertEqual([job("default", id=result.id).priority for result in results], [4, 4, 3, 3, 2, 1, 1, 0, 0])
        self.worker()
        self.assertEqual(self.ran(9), [51, 100, 1, 50, 0, -50, -1, -100, -51])

    def test_a_priority_without_a_level_is_enqueued_with_a_warning(self):
        self.agent(default="priority_levels: 1")
        with self.assertLogs("fairlead_client") as logs:
            results = [tasks.echo.using(priority=100).enqueue() for _ in range(2)]
        self.assertEqual([job("default", id=result.id).priority for result in results], [0, 0])
        self.assertEqual(["priority_levels" in line for line in logs.output], [True])

    def test_a_quiet_tenant_does_not_wait_behind_a_flood(self):
        self.agent()
        for account in ["noisy"] * 50 + ["quiet"]:
            tasks.echo.enqueue(account, account=account)
        self.worker()
        self.assertIn("quiet", self.ran(51)[:2])

    def test_weights(self):
        self.agent()
        for account in [("free", 1)] * 20 + [("paid", 3)] * 20:
            tasks.echo.enqueue(account[0], account=account)
        self.worker()
        self.assertAlmostEqual(self.ran(40)[:20].count("paid"), 15, delta=1)

    def test_queues_take_turns_and_a_worker_keeps_to_its_own(self):
        self.agent()
        mail = tasks.echo.using(queue_name="shop.mail")
        for _ in range(20):
            tasks.echo.enqueue("default")
        mail.enqueue("mail")
        both = self.worker("--queue", "default,shop.mail")
        self.assertIn("mail", self.ran(21)[:2])
        both.terminate()
        self.assertEqual(both.wait(), 0)
        left = tasks.echo.enqueue("left")
        self.worker("--queue", "shop.mail")
        self.finished(mail.enqueue("mail"))
        self.assertEqual(tasks.echo.get_result(left.id).status, "READY")

    def test_a_worker_uses_the_first_capsule_unless_it_names_one(self):
        def running():
            return [capsule["name"] for capsule in json.loads(shared(None).call("GET", "/v1/status"))["capsules"] if capsule["in_flight"]]

        self.agent(more=STANDBY)
        for flags, capsule in [(["--queue", "shop.mail"], "main"), (["--capsule", "standby"], "standby")]:
            worker, result = self.worker(*flags), tasks.gated.using(queue_name="shop.mail").enqueue(1, capsule)
            self.assertEqual(self.until(running, "the task runs"), [capsule])
            self.open(capsule)
            worker.terminate()
            self.assertEqual((self.finished(result).status, worker.wait()), ("SUCCESSFUL", 0))

    def test_a_capsule_that_cannot_be_served_says_why(self):
        self.agent(more=STANDBY)
        for flags, settings, cause in [
            (["--capsule", "spare"], {}, "the agent has no capsule 'spare': use one of main, standby"),
            (["--capsule", "standby", "--queue", "default"], {}, "give --queue or --capsule, not both"),
            (["--capsule", "standby"], {"TASKS": backend(["default"])}, "capsule standby has the queue shop-mail: add it to TASKS['default']['QUEUES']"),
        ]:
            code, said = self.manage("fairlead_worker", *flags, **settings)
            self.assertEqual((code, cause in said), (1, True), said)

    def test_the_concurrency_needs_no_capsule(self):
        self.agent()
        for number in range(40):
            tasks.gated.enqueue(number)
        self.worker("--concurrency", "32")
        self.ran(32)
        self.assertEqual(len(list(jobs("default", state="waiting"))), 8)

    def test_a_worker_asks_to_prefetch_only_with_the_flag(self):
        self.agent(default="history: 1h, retry: {max_attempts: 2}")
        for flags, answer in [([], None), (["--prefetch", "3"], "max_attempts")]:
            worker = self.worker("--queue", "default", *flags)
            self.finished(tasks.echo.enqueue())
            listed = json.loads(shared(f"{self.folder}/admin.sock").call("GET", "/v1/workers"))["workers"]
            self.assertEqual([one.get("prefetch") for one in listed if one["pid"] == worker.pid], [answer])
            worker.terminate()
            self.assertEqual(worker.wait(), 0)

    def test_a_backlog_runs_once_with_prefetch(self):
        self.agent()
        for number in range(300):
            tasks.echo.enqueue(number)
        worker = self.worker("--queue", "default", "--concurrency", "4", "--prefetch", "3")
        self.ran(300)
        worker.terminate()
        self.assertEqual((worker.wait(), sorted(self.notes())), (0, list(range(300))))
        self.assertEqual([(one.state, one.attempt) for one in jobs("default")], [("done", 1)] * 300)

    def test_children_inherit_the_tenant_and_its_weight(self):
        self.agent()
        self.worker()
        for parent in (tasks.parent, tasks.aparent):
            with self.subTest(parent.name):
                children = self.finished(parent.enqueue(account=("acme", 2.5))).return_value
                self.assertEqual([job("default", id=child, key=ANY_TENANT).key for child in children], ["acme", "other"])
                self.finished(tasks.echo.get_result(children[0]))
                self.assertEqual(job("default", id=children[0], key="acme").output["tenant"], ["acme", 2.5])
        orphans = self.finished(tasks.parent.enqueue()).return_value
        self.assertEqual(job("default", id=orphans[0], key=ANY_TENANT).key, "")

    def test_a_long_name_gets_a_key_that_children_inherit(self):
        self.agent()
        self.worker()
        result = self.finished(tasks.parent.enqueue(account="株式会社" * 5))
        self.assertEqual({job("default", id=one, key=ANY_TENANT).key for one in (result.id, result.return_value[0])}, {"株式会社株式会-9c133edfa1a065df41b7d731bf94a3b4"})

    def test_a_request_can_name_its_tenant(self):
        self.agent()
        with acting_for(42):
            results = [tasks.echo.enqueue(), asyncio.run(tasks.echo.aenqueue()), tasks.echo.enqueue(account="other")]
        self.assertEqual([job("default", id=result.id, key=ANY_TENANT).key for result in [*results, tasks.echo.enqueue()]], ["42", "42", "other", ""])


class TestAroundATask(Case):
    def test_signals(self):
        self.agent()
        self.worker()
        heard = []

        def enqueued(sender, task_result, **_):
            heard.append((sender, task_result.id, task_result.enqueued_at is not None))

        task_enqueued.connect(enqueued)
        self.addCleanup(task_enqueued.disconnect, enqueued)
        good, bad = self.finished(tasks.echo.enqueue(1, break_receivers=True)), self.finished(tasks.fail.enqueue("value"))
        self.assertEqual(heard, [(Backend, good.id, True), (Backend, bad.id, True)])
        self.assertEqual(self.notes("signals"), [
            [good.id, "started", "RUNNING", "Backend", []], [good.id, "finished", "SUCCESSFUL", "Backend", []],
            [bad.id, "started", "RUNNING", "Backend", []], [bad.id, "finished", "FAILED", "Backend", ["builtins.ValueError"]],
        ])  # fmt: skip
        self.assertEqual((good.status, self.notes()), ("SUCCESSFUL", [1]))

    def test_async_tasks(self):
        self.agent()
        self.worker()
        self.assertEqual(self.finished(asyncio.run(tasks.aecho.aenqueue([1]))).return_value, [1])
        self.assertIs(self.finished(tasks.aecho.enqueue("fail")).errors[0].exception_class, LookupError)

    def test_a_time_limit_or_a_cancellation_ends_an_async_task(self):
        self.agent(default=QUEUE + ", timeout: 5s, retry: {max_attempts: 1}")
        self.worker()
        timed_out = self.finished(tasks.hang.enqueue())
        self.assertIn("timeout", timed_out.errors[0].traceback)
        cancelled = tasks.hang.using(queue_name="shop.mail").enqueue()
        self.until(lambda: len(self.notes()) == 3, "the second starts")
        cancel("shop-mail", id=cancelled.id)
        self.until(lambda: self.signals(cancelled)[1:], "it stops")
        self.assertEqual(self.notes(), ["hang", "stopped"] * 2)
        for result in (timed_out, cancelled):
            self.assertEqual((self.finished(result).status, self.signals(result)[1]), ("FAILED", ("finished", "FAILED")))

    def test_a_task_can_ask_for_another_attempt(self):
        self.agent(default=QUEUE + ", retry: {max_attempts: 3}")
        self.worker()
        result = self.finished(tasks.flaky.enqueue(3))
        self.assertEqual((result.return_value, result.attempts), ([3, result.id], 3))
        self.assertEqual([error.exception_class for error in result.errors], [RetryAfter] * 2)
        self.assertLess(result.started_at, result.last_attempted_at)
        never = self.finished(tasks.flaky.enqueue(4))
        self.assertEqual((never.status, len(never.errors)), ("FAILED", 3))
        self.assertEqual(self.signals(never), [("started", "RUNNING")] * 4 + [("finished", "FAILED")])

    def test_jobs_that_cannot_run(self):
        self.agent(default=QUEUE + ", retry: {max_attempts: 2, backoff: [0s]}")
        call = job("default", id=tasks.echo.enqueue().id, payload=True).data
        self.worker()
        for payload, attempts, error in [
            (b"\xff", 1, "not a Django task"), ({"task": 1}, 1, "no valid task, args"),
            ({**json.loads(call), "task": "shop.tasks.newer"}, 2, "shop.tasks.newer cannot be imported"),
            ({**json.loads(call), "task": "shop.tasks.plain"}, 2, "shop.tasks.plain is not a task"),
        ]:  # fmt: skip
            with self.subTest(error):
                seq = publish("default", payload).seq
                self.until(lambda seq=seq: job("default", seq).state == "dead", "it is a dead letter")
                self.assertEqual([error in attempt.error for attempt in job("default", seq).attempts], [True] * attempts)
        self.assertEqual(self.notes(), [None])

    def test_a_job_that_is_no_task_is_logged_as_an_error(self):
        self.agent()
        errors = {"version": 1, "handlers": {"all": {"class": "logging.StreamHandler", "level": "ERROR"}}, "root": {"handlers": ["all"]}}
        self.worker(LOGGING=errors)
        seq = publish("default", {"task": 1}).seq
        self.until(lambda: job("default", seq).state == "dead", "it is a dead letter")
        self.assertRegex(self.text("worker.log"), f"<Message {seq} of default.*not a Django task")

    def test_an_unknown_task_is_put_off_during_the_grace(self):
        self.agent(default=QUEUE + ", retry: {max_attempts: 1}, unknown_kind_grace: 15m")
        call = job("default", id=tasks.echo.enqueue().id, payload=True).data
        seq = publish("default", {**json.loads(call), "task": "shop.tasks.newer"}, kind="shop.tasks.newer").seq
        self.worker()
        self.until(lambda: job("default", seq).state == "retrying", "it is put off")
        self.assertIn("shop.tasks.newer cannot be imported", self.text("worker.log"))

    def test_a_failure_is_printed_although_logging_names_only_the_app(self):
        self.agent()
        worker = self.worker(LOGGING={"version": 1, "loggers": {"shop": {"level": "INFO"}}})
        result = self.finished(tasks.fail.enqueue("value"))
        worker.terminate()
        worker.wait()
        said = self.text("worker.log")
        self.assertRegex(said, f"of default, key '', attempt 1, kind 'shop.tasks.fail', id '{result.id}'> failed: .*ValueError: no such order")
        self.assertEqual((said.count("> failed: "), said.count("Traceback")), (1, 1))

    def test_logging_can_be_the_name_of_a_file(self):
        self.agent()
        for logger in ("shop", "django", "django.tasks"):
            (self.folder / "worker.log").write_text("")
            (self.folder / "logging.ini").write_text(
                "[loggers]\nkeys=root,named\n[handlers]\nkeys=console\n[formatters]\nkeys=\n[logger_root]\nhandlers=\n"
                f"[logger_named]\nqualname={logger}\nhandlers=console\n[handler_console]\nclass=StreamHandler\n"
            )
            worker = self.worker(LOGGING_CONFIG="logging.config.fileConfig", LOGGING=str(self.folder / "logging.ini"))
            self.until(lambda worker=worker: "Running tasks" in self.text("worker.log") or worker.poll() is not None, "the worker starts")
            self.assertIsNone(worker.poll(), self.text("worker.log"))
            self.finished(tasks.fail.enqueue("value"))
            worker.terminate()
            self.assertEqual((worker.wait(), self.text("worker.log").count("Traceback")), (0, 1), logger)

    def test_a_stop_finishes_what_has_started(self):
        def pulls():
            return sum(capsule["pulls"] for capsule in json.loads(shared(None).call("GET", "/v1/status"))["capsules"])

        self.agent()
        first = tasks.gated.enqueue(1)
        worker = self.worker("--concurrency", "2")
        self.until(lambda: self.notes() and pulls(), "the first runs, and the free slot asks for more")
        worker.terminate()
        self.until(lambda: not pulls(), "it asks no more")
        second = tasks.gated.enqueue(2)
        self.open()
        self.assertEqual(worker.wait(), 0)
        self.assertEqual([tasks.gated.get_result(result.id).status for result in (first, second)], ["SUCCESSFUL", "READY"])

    def test_in_a_pool_a_crash_costs_only_its_task(self):
        self.agent(default=QUEUE + ", retry: {max_attempts: 2, backoff: [0s]}")
        bystander = tasks.gated.enqueue("bystander")
        self.worker("--processes", "--concurrency", "2")
        crashed = self.finished(tasks.crash.enqueue())
        self.assertEqual(["exited with code 9" in error.traceback for error in crashed.errors], [True, True])
        self.open()
        self.assertEqual((self.finished(bystander).return_value, bystander.attempts), ("bystander", 1))

    def test_a_backend_that_is_no_longer_the_default_is_drained(self):
        self.agent()
        result = tasks.parent.enqueue()
        settings = {"default": {"BACKEND": "django.tasks.backends.immediate.ImmediateBackend"}, "old": backend()["default"]}
        self.worker("--backend", "old", TASKS=settings)
        self.assertEqual(self.finished(result).status, "SUCCESSFUL")
        self.assertEqual((self.notes(), len(list(jobs("default")))), (["inherits", "names"], 1))
