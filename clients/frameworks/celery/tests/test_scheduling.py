"""Who runs next: tenants, priorities, queues and times."""

import threading
import types
from datetime import datetime, timedelta, timezone
from itertools import pairwise
from unittest import mock

import fairlead_client
import shop
from celery import Celery
from fairlead_client.adapter import queues
from fairlead_client.connection import Pool
from kombu import Exchange, Queue, binding
from world import PATIENCE, World, until


class Order(World):
    queues = {
        "celery": {},
        "a": {},
        "b": {},
        "c": {},
        "timed": {"fair_share": {"by": "time"}},
        "levels": {"priority_levels": 3},
        "planned": {"plans": {"default": {"in_flight": 1}, "premium": {"in_flight": 3}}},
    }

    def test_a_quiet_tenant_does_not_wait_for_a_flood(self):
        self.send("early", "first", gate="flood", account="noisy")
        for _ in range(50):
            self.send("early", "noisy", account="noisy")
        self.worker("-c 1")
        self.starts()
        self.send("early", "quiet", account="quiet")
        until("it waits", lambda: self.status()["waiting"] == 51)
        self.open("flood")
        self.assertIn("quiet", self.starts(52)[:3])
        self.drained()

    def test_tenants_share_time(self):
        for _ in range(20):
            self.send("early", "slow", {"queue": "timed"}, seconds=1, account="slow")
        for _ in range(60):
            self.send("early", "quick", {"queue": "timed"}, account="quick")
        self.worker("-c 1 -Q timed")
        slow = self.starts(40)[:40].count("slow")
        # On a busy machine the quick jobs take time too, and each such second earns the slow tenant another turn.
        starts = self.notes("start")[:40]
        quick_seconds = sum(after["at"] - start["at"] for start, after in pairwise(starts) if start["label"] == "quick")
        self.assertLessEqual(slow, max(8, quick_seconds + 4))  # 20 by turns

    def test_a_worker_takes_turns_between_its_queues(self):
        for _ in range(30):
            self.send("early", "a", {"queue": "a"})
        self.send("early", "b", {"queue": "b"})
        self.worker("-P solo -Q a,b")
        self.assertIn("b", self.starts(31)[:2])
        self.drained("a")

    def test_the_queue_order_strategy_is_strict(self):
        for strategy, pool, order in [("priority", "solo", "bca"), ("priority", "prefork", "cab"), ("sorted", "threads", "abc")]:
            with self.subTest(strategy=strategy, pool=pool):
                (self.folder / "notes").write_text("")
                for queue in "abc" * 10:
                    self.send("early", queue, {"queue": queue})
                flags = f"-P {pool} -c 1 -Q {','.join(order if strategy == 'priority' else 'cba')}"
                worker = self.worker(flags, broker_transport_options={"queue_order_strategy": strategy})
                self.assertEqual(self.starts(30), [queue for queue in order for _ in range(10)])

                self.send("early", "gated", {"queue": order[-1]}, gate=pool)
                self.starts(1, "gated")
                for queue in reversed(order * 2):
                    self.send("early", queue, {"queue": queue})
                self.open(pool)
                self.assertEqual(self.starts(37)[31:], [queue for queue in order for _ in range(2)])
                worker.stop()

    def test_concurrency_needs_no_capsule(self):
        for n in range(40):
            self.send("early", n, gate="many")
        self.worker("-P threads -c 32")
        self.starts(32)
        self.assertEqual(self.status()["in_flight"], 32)
        self.open("many")
        self.drained()

    def test_priorities_are_clamped_in_either_direction(self):
        rabbit = shop.make(self.config(broker_transport_options={"priority_order": "rabbitmq"}))
        for priority, redis_level, rabbit_level in [(None, 0, 2), (0, 0, 2), (1, 1, 1), (2, 2, 0), (9, 2, 0), (-1, 0, 2), ("1", 1, 1), (10**30, 2, 0)]:
            for app, level in [(self.app, redis_level), (rabbit, rabbit_level)]:
                result = app.send_task("add", [1, 2], queue="levels", priority=priority)
                self.assertEqual(self.jobs(result, "levels")[0].priority, level, priority)

    def test_a_child_inherits_weight_and_plan(self):
        child = {"args": ["child"], "queue": "planned", "kwargs": {"then": "boom"}}
        result = self.send("early", "parent", account=["acme", 2.5], child=child)
        self.worker("-P threads -c 4 -Q celery,planned")
        job = self.ended(result.get(PATIENCE), "planned")
        letter = self.admin("GET", f"/v1/queues/planned/dead/{job.seq}")
        self.assertEqual((letter["key"], letter["weight"], letter["kind"]), ("acme", 2.5, "early"))
        for _ in range(3):
            grandchild = {"args": ["planned"], "queue": "planned", "kwargs": {"gate": "plan"}}
            child = {"args": ["in a queue without plans"], "kwargs": {"child": grandchild}}
            self.send("early", "parent", {"queue": "planned", "headers": {"tenant": "globex", "tenant_plan": "premium"}}, child=child)
        self.starts(3, "planned")
        self.open("plan")
        self.drained("planned")


class Times(World):
    def test_tasks_with_an_eta_wait_in_the_agent(self):
        self.worker("-c 1")
        far = datetime.now(timezone.utc) + timedelta(days=800)
        old = shop.make(self.config(task_protocol=1))
        waiting = [self.send("early", "later", {"countdown": 600}) for _ in range(10)]
        waiting += [self.send("early", "later", {"eta": far}), old.send_task("early", ["later"], countdown=600)]
        self.assertEqual({self.jobs(result)[0].state for result in waiting}, {"delayed"})
        self.assertEqual(list(self.app.control.inspect(limit=1, timeout=PATIENCE).scheduled().values()), [[]])

        soon = datetime.now(timezone.utc) + timedelta(seconds=1)
        naive = self.send("early", "naive", {"eta": soon.replace(tzinfo=None)})
        eastern = self.send("early", "eastern", {"eta": soon.astimezone(timezone(timedelta(hours=9)))})
        self.assertEqual([result.get(PATIENCE) for result in (naive, eastern)], ["naive", "eastern"])
        self.assertGreaterEqual(min(note["at"] for note in self.notes("start")), soon.timestamp())
        self.assertEqual(old.send_task("early", ["old"]).get(PATIENCE), "old")

        # As a job does whose ETA was beyond the longest delay, this one arrives early.
        self.send("early", "copy", {"countdown": 600, "task_id": "copy"})
        [job] = fairlead_client.jobs("celery", id="copy", payload=True, socket=self.socket)
        fairlead_client.publish("celery", job.data, id="early", socket=self.socket)
        until("it is snoozed", lambda: self.jobs("early")[0].snooze_reason == "its ETA has not come")
        self.assertEqual((self.send("early", "next").get(PATIENCE), self.notes("start", "copy")), ("next", []))

    def test_an_expired_task_is_revoked_by_a_worker(self):
        result = self.send("early", "stale", {"expires": 0})
        self.celery("worker", "-P", "solo", "--without-mingle")
        self.assertEqual((self.ended(result).state, result.state, self.notes("start")), ("done", "REVOKED", []))

    def test_beat(self):
        schedule = {"often": {"task": "early", "schedule": 0.2, "args": ["tick"], "kwargs": {"account": "acme"}}}
        beat = self.celery("beat", "-s", str(self.folder / "beat"), beat_schedule=schedule)
        self.celery("worker", "-P", "solo", "--without-mingle")
        self.starts(3, "tick")
        beat.stop()
        self.drained()
        self.assertGreaterEqual(len(list(fairlead_client.jobs("celery", state="done", key="acme", socket=self.socket))), 2)


class Publishing(World):
    queues = {"celery": {}, "edx-lms-core": {}, "shared": {}, "feeds": {}}

    def test_the_tenant_is_the_header_the_group_or_the_callable(self):
        for options, account, key in [
            ({}, None, ""),
            ({}, 42, "42"),
            ({}, "münchen/süd", "münchen/süd"),
            ({"headers": {"tenant": "named"}}, "picked", "named"),
            ({"MessageGroupId": "grouped"}, "picked", "grouped"),
        ]:
            self.assertEqual(self.jobs(self.send("early", "x", options, account=account))[0].key, key)

    def test_a_first_task_asks_nothing_of_the_queues_leader(self):
        for options in ({}, {"queue": "feeds"}, {"queue": Queue("shared")}, {"priority": 0, "countdown": 600}):
            app = shop.make(self.config())
            with self.subTest(options), app.connection_for_write() as connection, mock.patch.dict(queues._known, clear=True):
                with mock.patch.object(Pool, "call", autospec=True, side_effect=Pool.call) as call:
                    app.send_task("add", [1, 2], connection=connection, **options)
                requests = [one.args[1:3] for one in call.call_args_list]
                self.assertEqual([method for method, path in requests if path.startswith("/v1/queues")], ["POST"], requests)
        for queue in ("feeds", "shared"):
            self.admin("POST", f"/v1/queues/{queue}/purge")

    def test_a_long_name_gets_a_key_and_tasks_still_see_the_name(self):
        name, key = "株式会社" * 5, "株式会社株式会-9c133edfa1a065df41b7d731bf94a3b4"
        self.worker("-P solo")
        parent = self.send("early", "parent", account=name, retries=1, child={"args": ["child"]})
        child = parent.get(PATIENCE)
        self.assertEqual(self.ended(child).key, key)
        until("the history has both tries", lambda: [job.key for job in self.jobs(parent)] == [key, key])
        self.assertEqual([note["tenant"] for note in self.notes("start") if note["label"] in ("parent", "child")], [name] * 3)

    def test_djangos_settings_name_the_callable_with_and_without_a_namespace(self):
        for namespace, url in [("CELERY", "CELERY_BROKER_URL"), (None, "BROKER_URL")]:
            with self.subTest(namespace):
                app = Celery(set_as_current=False)
                settings = {url: self.app.conf.broker_url, "CELERY_FAIRLEAD_TENANT": "shop.tenant_of"}
                app.config_from_object(types.SimpleNamespace(**settings), namespace=namespace)
                self.assertEqual(self.jobs(app.send_task("add", [1, 2], {"account": "acme"}))[0].key, "acme")

    def test_each_app_has_its_own_callable_in_any_thread(self):
        results = []
        for name in ("one", "two"):
            app = shop.make(self.config(fairlead_tenant=lambda task, args, kwargs, name=name: f"{name}-{task}-{args[0]}"))
            thread = threading.Thread(target=lambda app=app: results.append(app.tasks["add"].delay(1, 2)))
            thread.start()
            thread.join()
        self.assertEqual([self.jobs(result)[0].key for result in results], ["one-add-1", "two-add-1"])

    def test_names_are_mapped(self):
        app = shop.make(self.config(broker_transport_options={"queue_names": {"x": "shared", "y": "shared"}}))
        results = {name: app.send_task("early", [name], queue=name) for name in ("edx.lms.core", "x", "y")}
        self.assertEqual([self.status(name)["waiting"] for name in ("edx-lms-core", "shared")], [1, 2])
        self.worker("-P solo -Q edx.lms.core,x,y", broker_transport_options=app.conf.broker_transport_options)
        self.assertEqual([result.get(PATIENCE) for result in results.values()], list(results))

    def test_a_routing_key_finds_its_queue_and_is_never_dropped(self):
        app = shop.make(self.config(task_queues=[Queue("celery"), Queue("feeds", Exchange("tasks", "topic"), routing_key="feed.#")]))
        result = app.send_task("add", [1, 2], exchange="tasks", routing_key="feed.import")
        self.assertEqual(len(self.jobs(result, "feeds")), 1)
        with self.assertRaisesRegex(fairlead_client.FairleadError, "no queue is bound.*'web.x'.*task_queues"):
            app.send_task("add", [1, 2], exchange="tasks", routing_key="web.x")

    def test_a_queue_with_a_list_of_bindings_gets_only_its_own_tasks(self):
        tasks = Exchange("tasks", "topic")
        default, feed, named = ({}, "celery"), ({"routing_key": "feed.import"}, "feeds"), ({"queue": "feeds"}, "feeds")
        routed = {"queue": "feeds", "routing_key": "news.import"}, "feeds"
        for first in (default, feed, named, routed):  # Celery declares the queue of an app's first task itself
            settings = {
                "task_default_exchange": "tasks", "task_default_exchange_type": "topic", "task_default_routing_key": "task.default",
                "task_queues": [Queue("celery"), Queue("feeds", [binding(tasks, "feed.#"), binding(tasks, "news.#")])],
            }  # fmt: skip
            app = shop.make(self.config(**settings))
            with app.connection_for_write() as connection:
                for options, queue in (first, default, feed, named, routed):
                    with self.subTest(first=first, options=options):
                        result = app.send_task("add", [1, 2], connection=connection, **options)
                        self.assertEqual([name for name in ("celery", "feeds") for _ in self.jobs(result, name)], [queue])


class FullQueue(World):
    queues = {"celery": {"limits": {"max_messages": 2}}}

    def test_a_refused_retry_waits_among_the_delayed_jobs(self):
        results = [self.app.send_task("bare_retry") for _ in range(2)]
        with self.assertRaisesRegex(Exception, "queue_full"):  # a new task is still refused
            self.app.send_task("bare_retry")
        self.worker("-c 1")
        self.drained()
        self.assertEqual([[job.state for job in self.jobs(result)] for result in results], [["done", "done"]] * 2)


class Standby(World):
    queues = {"celery": {}, "other": {}}
    capsules = [
        {"name": "main", "queues": ["celery"], "consumer_priority": 10},
        {"name": "standby", "queues": ["celery"], "consumer_priority": 1},
    ]

    def capsule_of_a_task(self):
        """Return the only capsule that runs a new task, and end that task."""
        result = self.send("early", "held", gate=f"gate{self.started}")
        [name] = until("it runs", lambda: [one["name"] for one in self.admin("GET", "/v1/status")["capsules"] if one["in_flight"]])
        self.open(f"gate{self.started}")
        self.assertEqual(self.ended(result).state, "done")
        return name

    def test_a_worker_uses_the_first_capsule_unless_it_names_one(self):
        for options, capsule in [({}, "main"), ({"capsule": "standby"}, "standby")]:
            worker = self.worker("-c 1", broker_transport_options=options)
            self.assertEqual(self.capsule_of_a_task(), capsule)
            self.assertEqual((worker.stop(), "no effect" in worker.said()), (0, False))

    def test_a_capsule_must_have_the_queues_of_its_worker(self):
        for capsule, names, cause in [
            ("spare", "celery", "the agent has no capsule 'spare': use one of main, standby"),
            ("standby", "celery,other", "capsule standby has the queues celery, but this worker consumes celery, other"),
            (7, "celery", "['capsule'] is 7"),
        ]:
            worker = self.celery("worker", "-Q", names, broker_transport_options={"capsule": capsule})
            self.assertNotEqual(worker.says(cause).wait(), 0)

    def test_remote_control_can_add_a_queue(self):
        worker = self.worker("-c 1", broker_transport_options={"capsule": "standby"})
        self.app.control.add_consumer("other")
        self.assertEqual(self.send("early", "added", {"queue": "other"}).get(PATIENCE), "added")
        self.assertEqual(worker.said().count("['capsule'] is ignored for now"), 1)

    def test_a_consumer_priority_of_rabbitmq_is_one_warning(self):
        said = self.worker("-c 1", consumer_arguments={"x-priority": 5, "x-stream-offset": 1}).said()
        [warning] = [line for line in said.splitlines() if "x-priority" in line]
        self.assertRegex(warning, r"celery, other.*consumer_priority.*\['capsule'\]")
        self.assertIn("arguments of queue other have no effect on Fairlead: x-stream-offset.", said)
