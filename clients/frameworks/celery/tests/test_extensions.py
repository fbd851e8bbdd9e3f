"""Celery's popular extensions, as they are on PyPI."""

import http.client
import json
import socket
import unittest

import shop
from celery import chain
from world import CELERY, PATIENCE, World, long, until


class Tracing(World):
    queues = {"celery": {"plans": {"default": {"in_flight": 10}, "premium": {"in_flight": 20}}}}

    def test_with_sentry_children_chains_and_retries_keep_tenant_and_plan(self):
        self.worker("-c 2", extension="sentry")
        # The worker sends the parent, so that Sentry's headers are on it. Its callable would name another tenant for the retry.
        grandchild = {"args": ["grandchild"], "kwargs": {"retries": 1}}
        child = {"args": ["child"], "kwargs": {"retries": 1, "account": "other", "child": grandchild}, "MessageGroupId": "acme"}
        self.send("early", "parent", {"headers": {"tenant": ["acme", 2], "tenant_plan": "premium"}}, child=child)
        self.starts(5)
        self.assertEqual([(note["tenant"], note["plan"]) for note in self.notes("start")], [(["acme", 2], "premium")] * 5)

        add = self.app.tasks["add"]
        result = chain(add.s(1, 2, account="globex"), add.s(3), add.s(4), add.s(5))()
        self.assertEqual((result.get(PATIENCE), self.ended(result).key), (15, "globex"))
        self.drained()

    def test_with_opentelemetry_a_child_has_its_parents_trace_and_tenant(self):
        self.worker("-P threads", extension="opentelemetry")
        child = self.send("early", "parent", account="acme", child={"args": ["child"]}).get(PATIENCE)
        self.assertEqual(self.ended(child).key, "acme")
        until("both spans end", lambda: len(self.notes("span", "run/early")) == 2)
        self.assertEqual(len({note["trace"] for note in self.notes("span")}), 1)


@unittest.skipIf(CELERY >= (5, 7), "celery-batches needs an older Celery")
class Batches(World):
    queues = {"celery": {}, "timed": {"timeout": "1s", "retry": {"max_attempts": 1}}}

    def test_batches_run_once_and_free_their_slots(self):
        for pool in ("prefork", "threads", "gevent"):
            with self.subTest(pool):
                (self.folder / "notes").write_text("")
                worker = self.worker(f"-P {pool} -c 3", extension="batches")
                self.assertRegex(worker.said(), r"at most 3 messages.*\(batch, late_batch\).*--concurrency")
                results = [self.send(("batch", "late_batch")[n % 2], n) for n in range(12)]
                self.assertEqual({(self.ended(result).state, self.ended(result).attempt) for result in results}, {("done", 1)})
                self.assertEqual(sorted(self.starts()), list(range(12)))
                worker.stop()

    def test_a_warm_shutdown_lets_a_late_batch_finish(self):
        worker = self.worker("-c 1", extension="batches")
        result = self.send("late_batch", "slow", gate="stopping")
        self.starts()
        worker.process.terminate()
        worker.says("Warm shutdown")
        self.open("stopping")
        worker.wait()
        self.assertEqual([(job.state, job.attempt) for job in until("it is listed", lambda: self.jobs(result))], [("done", 1)])

    def test_the_queues_timeout_frees_the_slot_of_a_message_that_is_never_acked(self):
        self.worker("-c 1 -Q timed,celery", extension="batches")
        self.assertEqual(self.ended(self.send("late_batch", "crashes", {"queue": "timed"}, crash=True), "timed").state, "dead")
        self.assertEqual(self.send("early", "next").get(PATIENCE), "next")
        self.drained()


class Strategies(World):
    def test_a_strategy_settles_a_job_by_its_ack_or_reject(self):
        self.worker("-c 1")
        states = [self.ended(self.send("swallowed", label)).state for label in ("request", "message", "reject")]
        self.assertEqual(states, ["done", "done", "dead"])

    def test_a_strategy_that_uses_the_pool_holds_the_job_unless_it_acks_first(self):
        self.worker("-c 1")
        self.assertEqual(self.send("delegated", "acked").get(PATIENCE), "acked")
        result = self.send("delegated", "held", gate="held")
        self.starts(1, "held")
        self.app.control.ping(limit=1, timeout=PATIENCE)  # the loop has acked what it would
        self.assertEqual(self.jobs(result)[0].state, "running")
        self.open("held")
        self.assertEqual(self.ended(result).state, "done")


@long
class WithRedis(World):
    """These extensions keep their state in the broker unless they are given a Redis."""

    def test_redbeat(self):
        schedule = {"often": {"task": "early", "schedule": 0.2, "args": ["tick"], "kwargs": {"account": "acme"}}}
        settings = {"beat_schedule": schedule, "redbeat_redis_url": f"unix://{self.folder}/redis.sock", "redbeat_lock_timeout": 300}
        beat = self.celery("beat", "-S", "redbeat.RedBeatScheduler", "--max-interval", "1", **settings)
        self.worker("-P solo")
        self.starts(3, "tick")
        beat.stop()
        self.drained()
        self.assertEqual({note["tenant"] for note in self.notes("start")}, {"acme"})

    def test_singleton(self):
        settings = {"extension": "singleton", "singleton_backend_url": f"unix://{self.folder}/redis.sock"}
        single = shop.make(self.config(**settings)).tasks["single"]
        first, second = (single.delay("once", account="acme") for _ in range(2))
        self.assertEqual(first.id, second.id)
        self.worker("-P solo", **settings)
        self.assertEqual((self.ended(first).key, self.starts()), ("acme", ["once"]))
        self.assertEqual(single.delay("once", account="acme").get(PATIENCE), "once")
        self.drained()


@long
class Flower(World):
    def get(self, path):
        connection = http.client.HTTPConnection("localhost")
        with socket.socket(socket.AF_UNIX) as connection.sock:
            try:
                connection.sock.connect(str(self.folder / "flower.sock"))
            except OSError:
                return 0, b""
            connection.request("GET", path, headers={"Authorization": "Basic dGVzdDp0ZXN0"})
            response = connection.getresponse()
            return response.status, response.read()

    def test_it_shows_workers_and_tasks_but_no_queue_lengths(self):
        self.worker("-P threads -E")
        self.celery("flower", f"--unix-socket={self.folder}/flower.sock", "--basic-auth=test:test")
        until("it lists the worker", lambda: b"@test" in self.get("/api/workers?refresh=1")[1])
        until("it hears events", lambda: b"true" in self.get("/api/workers?status=1")[1])
        result = self.send("early", "seen")
        until("it shows the task", lambda: json.loads(self.get("/api/tasks")[1]).get(result.id, {}).get("state") == "SUCCESS")
        self.assertEqual(self.get("/api/queues/length")[0], 404)
