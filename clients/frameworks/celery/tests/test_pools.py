"""What holds in every pool."""

import unittest
from itertools import pairwise

from celery import chain, chord, group
from celery.exceptions import TimeLimitExceeded, WorkerLostError
from world import CELERY, PATIENCE, World, long, until


class EveryPool:
    queues = {
        "celery": {},
        "capped": {"plans": {"default": {"in_flight": 1}}},
        "ordered": {"ordered_keys": True},
    }
    flags = ""
    slots = 3

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.running = cls.launch("worker", "-l", "info", "-c", "3", "-n", "w@test", "-Q", "celery,capped,ordered", *cls.flags.split())
        cls.running.says(" ready.")

    def assert_in_series(self, labels):
        self.assertEqual(self.starts(len(labels)), labels)
        until("all end", lambda: len(self.notes("end")) == len(labels))
        for end, start in zip(self.notes("end"), self.notes("start")[1:], strict=False):
            self.assertLess(end["at"], start["at"])

    def test_a_task_is_a_job_with_its_name_id_and_tenant(self):
        result = self.send("early", "a", account="acme")
        self.assertEqual(result.get(PATIENCE), "a")
        job = self.ended(result)
        self.assertEqual((job.state, job.key, job.id, job.attempt), ("done", "acme", result.id, 1))

    def test_only_free_slots_are_filled_and_jobs_are_held_until_their_tasks_end(self):
        for n in range(8):
            self.send("early", n, gate="held")
        self.starts(self.slots)
        status = self.status()
        self.assertEqual((status["in_flight"], status["waiting"]), (self.slots, 8 - self.slots))
        workers = {worker["pid"]: (worker["slots"], worker["running"]) for worker in self.admin("GET", "/v1/workers")["workers"]}
        self.assertEqual(workers[self.running.process.pid], (self.slots, self.slots))
        self.open("held")
        self.drained()
        self.assertEqual(sorted(self.starts()), list(range(8)))

    def test_a_plan_limits_tasks_that_celery_acks_early(self):
        for n in range(4):
            self.send("early", n, {"queue": "capped"}, seconds=0.1, account="acme")
        self.assert_in_series([0, 1, 2, 3])

    def test_an_ordered_key_runs_in_order(self):
        for n in range(6):
            self.send("early", n, {"queue": "ordered"}, seconds=0.03, account="acme")
        self.assert_in_series(list(range(6)))

    def test_every_retry_runs_and_keeps_its_tenant(self):
        result = self.send("early", "r", {"MessageGroupId": "acme"}, retries=3, account="other")
        self.assertEqual(result.get(PATIENCE), "r")
        self.drained()
        self.assertEqual(self.starts(), ["r"] * 4)
        until("the history has all", lambda: [(job.key, job.state) for job in self.jobs(result)] == [("acme", "done")] * 4)

    def test_canvas_and_children_inherit_the_tenant(self):
        add, total = (self.app.tasks[name] for name in ("add", "total"))
        result = chain(add.s(1, 2, account="acme"), add.s(3), chord([add.s(1), add.s(2)], total.s()))()
        self.assertEqual(result.get(PATIENCE), 15)
        self.assertEqual(self.ended(result).key, "acme")
        self.assertEqual(group(add.s(n, n) for n in range(5))().get(PATIENCE), [0, 2, 4, 6, 8])
        for child, key in [({}, "acme"), ({"kwargs": {"account": "globex"}}, "globex"), ({"headers": {"tenant": "initech"}}, "initech")]:
            self.assertEqual(self.ended(self.send("early", "p", account="acme", child={"args": ["c"], **child}).get(PATIENCE)).key, key)
        self.assertEqual(self.ended(self.send("early", "nobody's", child={"args": ["c"]}).get(PATIENCE)).key, "")

    def test_the_child_of_an_eager_task_inherits_the_tenant(self):
        child = self.app.send_task("inline", [{"args": ["c"]}], {"account": "acme"}).get(PATIENCE)
        self.assertEqual(self.ended(child).key, "acme")

    def test_a_failure_is_a_dead_letter_with_its_traceback(self):
        for task in ("early", "late", "own"):
            result = self.send(task, task, then="boom")
            job = self.ended(result)
            self.assertEqual((job.state, job.attempt, result.state), ("dead", 1, "FAILURE"))
            self.assertRegex(self.last_error(job), r"(?s)^ValueError\('boom'\)\n.*shop\.py")
        self.assertEqual(len(self.notes("own request")), 1)

    def test_a_requeued_task_uses_its_attempts_and_then_fails(self):
        result = self.send("late", "q", then="requeue")
        job = self.ended(result)
        self.assertEqual((job.state, job.reason, result.state), ("dead", "max_attempts", "FAILURE"))
        self.assertEqual([note["redelivered"] for note in self.notes("start")], [False, True, True])

    def test_ignore_acks_and_reject_makes_a_dead_letter(self):
        self.assertEqual(self.ended(self.send("late", "i", then="ignore")).state, "done")
        for task, then in [("late", "reject"), ("early", "requeue")]:
            result = self.send(task, then, then=then)
            self.assertEqual((self.ended(result).state, result.state, self.starts(1, then)), ("dead", "FAILURE", [then]))

    def test_a_dead_letter_calls_its_errback_once_without_a_stored_result(self):
        options = {"link_error": self.app.signature("errback"), "ignore_result": True}
        cases = [(task, then) for task in ("early", "late") for then in ("boom", "reject", "requeue")]
        for task, then in cases:
            self.assertEqual(self.ended(self.send(task, f"{task} {then}", options, then=then)).state, "dead")
        self.assertEqual([note["label"] for note in self.notes("errback")], [f"{task} {then}" for task, then in cases])

    def test_ping_and_revoke(self):
        self.assertEqual(self.app.control.ping(limit=1, timeout=PATIENCE), [{"w@test": {"ok": "pong"}}])
        self.app.control.revoke("doomed", reply=True, limit=1, timeout=PATIENCE)
        result = self.send("early", "never", {"task_id": "doomed"})
        self.assertEqual((self.ended(result).state, result.state, self.notes("start")), ("done", "REVOKED", []))

    def test_the_end_of_a_task_starts_the_next_without_a_poll(self):
        rounds = 40  # a loop that waits for its poll of one or two seconds stands still in each, a busy machine only in a few
        for n in range(rounds * self.slots):
            self.send("late", n, {"ignore_result": True})
        self.starts(rounds * self.slots)
        times = sorted(note["at"] for note in self.notes("start") + self.notes("end"))
        pauses = [later - earlier for earlier, later in pairwise(times) if later - earlier > 0.75]
        self.assertLess(len(pauses), rounds / 2, pauses)
        self.drained()

    def test_zz_a_warm_shutdown_finishes_what_runs_and_uses_no_attempt_of_the_rest(self):
        results = [self.send("early", n, gate="last") for n in range(6)]
        running = self.starts(self.slots)
        self.running.process.terminate()
        self.running.says("Warm shutdown")
        self.open("last")
        self.assertEqual(self.running.wait(), 0)
        self.assertNotIn("Traceback", self.running.said().partition("Warm shutdown")[2])
        for n, result in enumerate(results):
            [job] = self.jobs(result)
            self.assertEqual((job.state, job.attempt), ("done", 1) if n in running else ("waiting", 0))


class Killable(EveryPool):
    def test_a_hard_time_limit_frees_the_slot(self):
        result = self.send("early", "slow", {"time_limit": 0.3}, gate="never")
        self.assertEqual(self.ended(result).state, "dead")
        self.assertIsInstance(result.get(PATIENCE, propagate=False), TimeLimitExceeded)

    def test_terminate_frees_the_slot(self):
        result = self.send("late", "t", gate="never")
        self.starts()
        inspect = self.app.control.inspect(limit=1, timeout=PATIENCE)
        until("it is active", lambda: [task["id"] for task in inspect.active()["w@test"]] == [result.id])
        result.revoke(terminate=True)
        self.assertEqual((self.ended(result).state, self.starts()), ("done", ["t"]))
        until("it is revoked", lambda: result.state == "REVOKED")  # a killed greenlet can end before Celery has stored that

    def test_cancelling_a_job_terminates_its_task(self):
        result = self.send("late", "c", gate="never")
        self.starts()
        self.admin("POST", "/v1/queues/celery/cancel", {"id": result.id})
        until("it is revoked", lambda: result.state == "REVOKED")
        self.drained()


class Prefork(Killable, World):
    pass


class Gevent(Killable, World):
    flags = "-P gevent"


class Threads(EveryPool, World):
    flags = "-P threads"


class Solo(EveryPool, World):
    flags = "-P solo"
    slots = 1


@long
class StuckTasks(World):
    queues = {"celery": {"storage": {"type": "memory"}}}

    def test_a_warm_shutdown_does_not_wait_for_a_cancelled_task(self):
        pools = ("prefork", "threads", "solo", "gevent")
        workers, stuck = {}, []
        for pool in pools:  # each has one slot, so each gets one task
            workers[pool] = self.worker(f"-P {pool} -c 1")
            stuck.append(self.send("early", pool, gate="never"))
            self.starts(1, pool)
        for worker in workers.values():
            worker.process.terminate()
            worker.says("Warm shutdown")
        for result in stuck:
            self.admin("POST", "/v1/queues/celery/cancel", {"id": result.id})
        self.assertEqual({pool: worker.wait() for pool, worker in workers.items()}, dict.fromkeys(pools, 0))
        self.assertEqual([pool for pool in pools if "in wait_for\n" in workers[pool].said()], ["threads", "solo"])
        self.assertEqual([result.state in ("REVOKED", "FAILURE") for result in stuck], [True] * len(pools))
        self.drained()

    def test_a_warm_shutdown_waits_for_a_lost_task_only_if_it_cannot_run_again(self):
        worker = self.worker("-P threads -c 2")
        self.send("late", "again", gate="never")
        self.send("early", "once", gate="at last")
        self.starts(2)
        self.agent.kill()  # the next one does not have their jobs
        type(self).start_agent()
        worker.process.terminate()
        worker.says("is abandoned")
        self.open("at last")
        self.assertEqual((worker.wait(), worker.said().count("is abandoned")), (0, 1))
        self.assertEqual([note["label"] for note in self.notes("end")], ["once"])


@long
@unittest.skipIf(CELERY < (5, 7), "Celery treats all of these as plain crashes")
class LostChildren(World):
    def test_a_job_ends_as_celery_judges_the_loss_of_its_process(self):
        self.worker("-c 5")
        # All run at once, because the pool can take five seconds to notice a loss.
        options = {"link_error": self.app.signature("errback")}
        survivors = [self.send(task, task, options) for task in ("survivor", "late_survivor")]
        exits = {attempts: self.send(task, task, then="exit") for task, attempts in [("early", 1), ("late", 3)]}
        revived = self.send("revived", "r", {"headers": {"tenant": "acme", "lock": "doc"}}, then="crash", account="other")

        with self.subTest("a task that has stored its success is done"):
            for result in survivors:
                job = self.ended(result)
                self.assertEqual((job.state, job.attempt, result.state, self.notes("errback")), ("done", 1, "SUCCESS", []))
        with self.subTest("a task that exits is a lost worker"):
            for attempts, result in exits.items():
                job = self.ended(result)
                self.assertEqual((job.state, job.attempt), ("dead", attempts))
                self.assertIsInstance(result.get(PATIENCE, propagate=False), WorkerLostError)
        with self.subTest("a crash that Celery retries is no dead letter"):
            until("both tries end", lambda: [job.ended for job in self.jobs(revived)] == [True, True])
            self.assertEqual([(job.state, job.key, job.lock) for job in self.jobs(revived)], [("dead", "acme", "doc"), ("done", "acme", "doc")])
