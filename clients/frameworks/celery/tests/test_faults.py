"""Crashes, timeouts and deploys."""

import os
import signal
import time
from collections import Counter

import fairlead_client
from celery import chord
from celery.exceptions import TimeLimitExceeded, WorkerLostError
from world import PATIENCE, World, long, until


class Crashes(World):
    queues = {"celery": {"ack_wait": "5s"}, "limited": {"timeout": "4s"}, "once": {"timeout": "2s", "retry": {"max_attempts": 1}}}

    def test_a_killed_worker_repeats_only_tasks_with_late_acks(self):
        worker = self.worker("-c 2")
        errback = self.app.signature("early", ["errback"], immutable=True)
        once = self.send("early", "once", {"link_error": errback}, gate="killed", account="acme")
        again = self.send("late", "again", gate="killed")
        self.starts(2)
        worker.kill()
        until("both jobs are back", lambda: self.status()["in_flight"] == 0)
        self.open("killed")
        self.worker("-c 2")
        self.assertEqual((again.get(PATIENCE), self.ended(again).attempt), ("again", 2))
        self.assertIsInstance(once.get(PATIENCE, propagate=False), WorkerLostError)
        self.assertIn("at most once", self.last_error(self.ended(once)))
        self.starts(1, "errback")
        self.drained()
        self.assertEqual(Counter(self.starts()), {"once": 1, "again": 2, "errback": 1})
        until("the errback has the tenant", lambda: list(fairlead_client.jobs("celery", state="done", key="acme", socket=self.socket)))

        self.admin("POST", "/v1/queues/celery/dead/retry", {"all": True, "key": "acme"})
        until("an operator's retry runs it", lambda: self.notes("end", "once"))
        self.drained()

    def test_a_task_that_crashes_its_process_hurts_no_bystander(self):
        self.worker("-c 2 --max-tasks-per-child 1")
        bystander = self.send("early", "bystander", gate="crashed")
        self.starts()
        for task, attempts in [("late", 3), ("early", 1)]:
            result = self.send(task, task, then="crash")
            job = self.ended(result)
            self.assertEqual((job.state, job.attempt, len(self.starts(1, task))), ("dead", attempts, attempts))
            self.assertIsInstance(result.get(PATIENCE, propagate=False), WorkerLostError)
        self.open("crashed")
        self.assertEqual((self.ended(bystander).attempt, bystander.get(PATIENCE)), (1, "bystander"))

    def test_the_timeout_of_a_queue_is_a_failure_only_in_the_end(self):
        for pool in ("prefork", "gevent"):
            worker = self.worker(f"-P {pool} -c 2 -Q limited,celery")
            errback = self.app.signature("early", [f"errback {pool}"], immutable=True)
            # One at a time: a job that times out beside another gets its attempt back if the worker stalls just then.
            for task, options, attempts in [("late", {}, 3), ("early", {"link_error": errback}, 2)]:
                result = self.send(task, f"{task} {pool}", {"queue": "limited", **options}, gate="never")
                self.assertIsInstance(result.get(PATIENCE, propagate=False), TimeLimitExceeded)
                job = self.ended(result, "limited")
                self.assertEqual((job.state, job.attempt), ("dead", attempts))
            self.starts(1, f"errback {pool}")
            self.drained()
            self.assertEqual([len(self.notes("start", f"{label} {pool}")) for label in ("early", "errback")], [1, 1])
            self.assertEqual(worker.stop(), 0)  # a killed worker could still take the next pool's job

    def test_a_warm_shutdown_waits_for_a_child_to_confirm_its_task(self):
        worker = self.worker("-c 1")
        self.ended(self.send("early", "first"))
        child = self.notes("start")[0]["pid"]
        os.kill(child, signal.SIGSTOP)
        try:
            result = self.send("early", "unconfirmed")
            worker.says(f"[{result.id}] received")
            self.app.control.ping(limit=1, timeout=PATIENCE)  # the loop has given it to the pool
            worker.process.terminate()
            worker.says("Warm shutdown")
            self.app.control.broadcast("ping")  # wakes the loop, which then ends
            time.sleep(1)  # the child is slow
        finally:
            os.kill(child, signal.SIGCONT)
        self.assertEqual((worker.wait(), self.ended(result).state, self.starts()), (0, "done", ["first", "unconfirmed"]))

    def test_a_last_attempt_that_times_out_before_it_starts_is_a_failure(self):
        worker = self.worker("-P threads -c 1 -Q once")
        self.app.control.broadcast("block")
        self.starts(1, "block")
        result = self.send("late", "too late", {"queue": "once"})
        worker.says("was revoked: timeout")
        self.assertIsInstance(result.get(PATIENCE, propagate=False), TimeLimitExceeded)
        self.assertEqual((self.ended(result, "once").state, self.starts()), ("dead", ["block"]))

    def test_a_cold_shutdown_settles_what_it_interrupts(self):
        worker = self.worker("-c 2")
        once, again = self.send("early", "once", gate="never"), self.send("late", "again", gate="never")
        until("both are active", lambda: len(*self.app.control.inspect(limit=1, timeout=PATIENCE).active().values()) == 2)
        worker.process.send_signal(signal.SIGQUIT)
        worker.wait()
        self.assertEqual((self.ended(once).state, once.state), ("dead", "FAILURE"))
        self.assertEqual((self.jobs(again)[0].attempt, self.jobs(again)[0].ended, again.state), (1, False, "PENDING"))
        self.admin("POST", "/v1/queues/celery/cancel", {"id": again.id})

    def test_a_task_outlasts_restarts_of_the_agent_and_of_the_consumer(self):
        worker = self.worker("-P threads -c 2")
        result = self.send("early", "long", gate="restarted")
        until("it is active", lambda: all(self.app.control.inspect(limit=1, timeout=PATIENCE).active().values()))
        self.app.control.broadcast("lose_connection")
        worker.says("Connection to broker lost")
        self.assertEqual([self.send("early", n).get(PATIENCE) for n in range(3)], [0, 1, 2])
        self.assertEqual((self.jobs(result)[0].state, self.jobs(result)[0].attempt), ("running", 1))

        self.agent.stop()  # it leaves the job with the worker
        self.start_agent()
        self.assertEqual(self.send("early", "next").get(PATIENCE), "next")
        job = self.jobs(result)[0]
        self.assertEqual((job.state, job.attempt, bool(job.snooze_reason)), ("running", 1, False))

        worker.process.send_signal(signal.SIGSTOP)  # this time the worker is too late to keep the job
        try:
            self.agent.stop()
            self.start_agent()
            until("the job is cut off", lambda: self.jobs(result)[0].attempts[0].ended_at)
        finally:
            worker.process.send_signal(signal.SIGCONT)
        until("the job comes again", lambda: "still runs" in self.jobs(result)[0].snooze_reason)
        self.open("restarted")
        self.assertEqual((result.get(PATIENCE), self.ended(result).state, self.starts().count("long")), ("long", "done", 1))

    def test_a_broken_result_backend_costs_a_thread_no_slot(self):
        self.worker("-P threads -c 1")
        self.assertEqual(self.ended(self.send("early", "broken", then="break backend")).state, "dead")
        self.send("early", "next", {"ignore_result": True})
        self.starts(1, "next")
        self.drained()


class UnderLoad(World):
    """Something ends again and again under 1,000 tasks, half of them with late acks."""

    queues = {"celery": {"retry": {"max_attempts": 5, "backoff": ["50ms"]}, "ack_wait": "3s"}}

    def survive(self, fault):
        """Return the labels of the dead letters, and how often each task has started."""
        ids = {self.send(("early", "late")[n % 2], n, {"ignore_result": True}, seconds=0.005, account=n % 7).id: n for n in range(1000)}
        self.running = self.worker("-c 4")
        for count in (150, 400, 650):
            self.starts(count)
            fault()
        self.drained()

        def labels(state):
            return {ids[job.id] for job in fairlead_client.jobs("celery", state=state, socket=self.socket) if job.id in ids}

        until("each is done or dead", lambda: len(labels("done") | labels("dead")) == 1000)
        dead, starts = labels("dead"), Counter(self.starts())
        self.assertEqual(set(range(1000)) - dead - {note["label"] for note in self.notes("end")}, set())
        self.assertEqual([n for n in range(0, 1000, 2) if starts[n] > 1], [], "early-ack tasks ran twice")
        self.assertEqual([n for n in dead if n % 2], [], "late-ack tasks were given up")
        self.assertLessEqual(len(dead), 12)
        return dead, starts

    @long
    def test_the_worker_is_killed(self):
        def fault():
            self.running.kill()
            self.running = self.worker("-c 4")

        self.survive(fault)

    @long
    def test_a_child_is_killed(self):
        self.survive(lambda: os.kill(self.notes("start")[-1]["pid"], signal.SIGKILL))

    @long
    def test_the_agent_is_killed(self):
        def fault():
            self.agent.kill()
            self.start_agent()

        self.survive(fault)

    @long
    def test_deploys_cost_nothing(self):
        def fault():
            self.assertEqual(self.running.stop(), 0)
            self.running = self.worker("-c 4")

        dead, starts = self.survive(fault)
        self.assertEqual((dead, set(starts.values())), (set(), {1}))


class Restarts(World):
    def test_tasks_send_across_a_restart_and_run_once(self):
        for pool in ("prefork", "threads"):
            # Celery's own retries would cover a short outage.
            worker = self.worker(f"-P {pool} -c 3", task_publish_retry=False, broker_transport_options={"max_retries": 0})
            parent = self.send("early", f"parent {pool}", gate=pool, child={"args": [f"child {pool}"]})
            retried = self.send("early", f"retried {pool}", gate=pool, retries=1)
            header = [self.app.signature("early", [f"header {pool}"], {"gate": pool})]
            body = chord(header, self.app.signature("early", [f"body {pool}"], immutable=True), app=self.app).delay()
            for label in ("parent", "retried", "header"):
                self.starts(1, f"{label} {pool}")
            self.assertEqual(self.agent.stop(), 0)
            self.open(pool)
            until("the tasks send", lambda pool=pool: self.notes("end", f"parent {pool}") and self.notes("end", f"header {pool}"))
            self.start_agent()
            self.assertEqual((retried.get(PATIENCE), body.get(PATIENCE)), (f"retried {pool}", f"body {pool}"))
            self.assertEqual(self.ended(parent.get(PATIENCE)).state, "done")
            self.drained()
            runs = Counter(label.split()[0] for label in self.starts() if label.endswith(pool))
            self.assertEqual(runs, {"parent": 1, "child": 1, "retried": 2, "header": 1, "body": 1})
            failed = self.ended(self.send("early", "failed", account="acme", then="no such order"))
            self.assertEqual(worker.stop(), 0)
            [line] = [line for line in worker.said().splitlines() if "> failed: " in line]
            self.assertIn(f"{failed.seq} of celery, key 'acme', attempt 1, kind 'early', id '{failed.id}'> failed: ValueError('no such order')", line)


class NoAgent(World):
    capsules = [{"name": "celery", "queues": ["celery"], "lease": "10m"}]

    @long
    def test_a_stopping_worker_does_not_wait_for_the_whole_lease(self):
        worker = self.worker("-c 1")
        self.send("early", "parent", gate="alone", child={"args": ["child"]})
        self.starts(1, "parent")
        self.agent.stop()
        self.addCleanup(self.start_agent)
        self.open("alone")
        self.assertEqual(worker.stop(), 0)

    def test_the_timeout_of_a_send_ends_its_wait(self):
        self.worker("-c 1")
        parent = self.send("early", "impatient", gate="away", child={"args": ["unsent"], "timeout": 0.1})
        self.starts(1, "impatient")
        self.assertEqual(self.agent.stop(), 0)
        self.addCleanup(self.start_agent)
        self.open("away")
        until("the send fails", parent.failed)
        self.assertIn("no_agent", repr(parent.result) + parent.traceback)


class JointStop(World):
    capsules = [{"name": "celery", "queues": ["celery"], "lease": "10m"}]

    @long
    def test_only_a_task_with_late_acks_is_cut_off(self):
        # The first worker's consumer only restarts, which is no stop.
        staying = self.worker("-c 1")
        results = [self.send("late", "staying", {"ignore_result": True}, gate="back")]
        self.starts(1, "staying")
        stopping = [self.worker("-c 2")]
        results.append(self.send("early", "early", {"ignore_result": True}, gate="back"))
        self.send("late", "forked", gate="never")
        self.starts(3)
        stopping.append(self.worker("-P threads -c 1"))
        self.send("late", "threaded", gate="never")
        self.starts(4)
        self.app.control.broadcast("lose_connection", destination=["w0@test"])
        staying.says("Connection to broker lost")
        for worker in stopping:
            worker.process.terminate()
        self.agent.stop()
        for worker in stopping:
            worker.says("is abandoned, because the worker is stopping")
        self.start_agent()
        self.open("back")
        self.assertEqual([worker.wait() for worker in stopping], [0, 0])
        self.assertEqual([(job.state, job.attempt) for job in map(self.ended, results)], [("done", 1)] * 2)
        self.open("never")
        self.drained()
        self.assertEqual(Counter(self.starts()), {"staying": 1, "early": 1, "forked": 2, "threaded": 2})
